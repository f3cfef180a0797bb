# Cases of admission policies, run by ../support/policies.rs. A case has:
#   check | apply, patch     the expressions of a validating or of a mutating policy
#   policy, binding, rule    merged into the policy's spec, the binding's spec and the resource rule
#   policyBy, bindingBy      who creates them
#   target, user             what is created, and by whom; or with method, subresource, body: what is done to it
#   show                     a JSON pointer into the answer, or typeChecking
setup:
- {path: /api/v1/namespaces, object: {metadata: {name: shop, labels: {stage: test}}}}
- {path: /api/v1/namespaces/shop/configmaps, object: {metadata: {name: low, labels: {limit: a}}, data: {most: "1"}}}
- {path: /api/v1/namespaces/shop/configmaps, object: {metadata: {name: high, labels: {limit: a}}, data: {most: "9"}}}
- path: /apis/rbac.authorization.k8s.io/v1/clusterroles
  object:
    metadata: {name: author}
    rules:
    - {apiGroups: [apps, admissionregistration.k8s.io], resources: ["*"], verbs: [create]}
    - {apiGroups: [""], resources: [configmaps], resourceNames: [high], verbs: [get]}
- path: /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  object:
    metadata: {name: author}
    roleRef: {kind: ClusterRole, name: author}
    subjects: [{kind: User, name: ada}, {kind: Group, name: "system:serviceaccounts:shop"}]
- path: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
  object:
    metadata: {name: widgets.example.com}
    spec:
      group: example.com
      scope: Cluster
      names: {plural: widgets, kind: Widget}
      versions:
      - name: v1
        served: true
        storage: true
        schema: &schema
          openAPIV3Schema:
            type: object
            properties:
              spec:
                type: object
                properties:
                  size: {type: integer}
                  color: {type: string, default: red}
                  tags: {type: array, items: {type: string}, x-kubernetes-list-type: set}
      - {name: v2, served: true, storage: false, schema: *schema}
- {path: /apis/example.com/v1/widgets, object: {apiVersion: example.com/v1, kind: Widget, metadata: {name: one}, spec: {size: 1}}}

targets:
  deployment:
    path: /apis/apps/v1/namespaces/shop/deployments
    rule: {apiGroups: [apps], apiVersions: [v1], resources: [deployments]}
    object:
      metadata: {labels: {app: web}}
      spec:
        replicas: 3
        paused: true
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec: {containers: [{name: web, image: "nginx:1", args: [a, b], resources: {limits: {memory: 1Gi}}}]}
  widget:
    path: /apis/example.com/v1/widgets
    rule: {apiGroups: [example.com], apiVersions: [v1], resources: [widgets]}
    object: {apiVersion: example.com/v1, kind: Widget, spec: {size: 2, color: blue, tags: [a]}}
  namespace:
    path: /api/v1/namespaces
    rule: {apiGroups: [""], apiVersions: [v1], resources: [namespaces]}
    object: {}
  placement:
    path: /api/v1/namespaces/shop/bindings
    rule: {apiGroups: [""], apiVersions: [v1], resources: [bindings]}
    object: {target: {name: a}}
  review:
    path: /apis/authentication.k8s.io/v1/selfsubjectreviews
    rule: {apiGroups: [authentication.k8s.io], apiVersions: [v1], resources: ["*"], resourceNames: null}
    object: {}
  binding:
    path: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings
    rule: {apiGroups: ["*"], apiVersions: ["*"], resources: ["*"]}
    object: {spec: {policyName: none}}

shared:
- &warn {validationActions: [Warn]}
- &maps {paramKind: {apiVersion: v1, kind: ConfigMap}}
- &widgets {paramKind: {apiVersion: example.com/v2, kind: Widget}}
- &unknown {paramKind: {apiVersion: example.com/v1, kind: Nothing}}
- &one {paramRef: {name: one, parameterNotFoundAction: Deny}}
- &low {paramRef: {name: low, parameterNotFoundAction: Deny}}
- &high {paramRef: {name: high, parameterNotFoundAction: Deny}}
- &both {paramRef: {selector: {matchLabels: {limit: a}}, parameterNotFoundAction: Deny}}
- &limit ["object.spec.replicas <= int(params.data.most)"]
- &more "Object{spec: Object.spec{replicas: object.spec.replicas + 1}}"
- &c "authorizer.path('/a').check('get').allowed() && authorizer.path('/b').check('get').allowed()"

# Created last. Once they are enforced, all cases are.
markers:
  validating-marker: {check: ["params.active == 1"], policy: *widgets, binding: *one}
  mutating-marker: {apply: "Object{a: params.active}", policy: *widgets, binding: *one}

cases:
  admits: {check: ["object.spec.replicas == 3"]}
  denies: {check: ["true", " object.spec.replicas < 3 ", "false"]}
  audits: {check: ["false"], binding: {validationActions: [Audit]}}
  reason: {policy: {validations: [{expression: "false", message: " never ", reason: Forbidden}]}}
  reason-too-large: {policy: {validations: [{expression: "false", reason: RequestEntityTooLarge}]}}
  messages:
    binding: *warn
    policy:
      validations:
      - {expression: "false", messageExpression: "' has %d '.format([object.spec.replicas])"}
      - {expression: "false", messageExpression: "'a' + object.none", message: fails}
      - {expression: "false", messageExpression: "'a\\nb'", message: two lines}
      - {expression: "false", messageExpression: "lists.range(3000).map(i, 'ab').join()", message: long}
      - {expression: "false", messageExpression: "' '"}
  error: {check: ["object.spec.none == 1"]}
  error-ignored: {check: ["object.spec.none == 1"], policy: {failurePolicy: Ignore}}
  denial-not-ignored: {check: ["object.spec.none == 1", "false"], policy: {failurePolicy: Ignore}}
  annotation-error: {binding: *warn, policy: {auditAnnotations: [{key: a, valueExpression: "null"}, {key: b, valueExpression: "string(object.none)"}]}}
  budget: {check: [*c, *c, *c, *c, *c, *c, *c, *c, *c, *c, *c, *c, *c, *c, *c]}
  cost-limit: {check: ["[1, 2, 3].all(i, authorizer.path('/').check('get').allowed())"]}
  untyped-values:
    binding: *warn
    check:
    - "object.kind == 'Deployment' && object.apiVersion == 'apps/v1' && oldObject == null"
    - "has(object.metadata.uid) && object.metadata.generation == 1 && object.metadata.namespace == 'shop'"
    - "object.metadata.labels == {'app': 'web'} && !(object.metadata.labels == 1) && !(1 in object.metadata.labels)"
    - "object.?spec.?none.orValue(2) == 2 && object.metadata.labels[?'app'].hasValue() && !has(oldObject.spec)"
    - "object.spec.template.spec.containers.all(c, c.args + ['c'] == ['a', 'b', 'c'] && c.args != 'a')"
    - "object.spec.template.spec.containers.all(c, quantity(c.resources.limits.memory).isLessThan(quantity('2Gi')))"
    - "object.metadata.labels.all(k, v, k.matches('^a') && v.startsWith('w')) && type(object.spec) == map"
    - "object.spec.replicas == 3.0 && object.spec.replicas < 3.5 && object.spec.replicas in [1, 3]"
    - "oldObject.spec == 1"
    - "object.spec.replicas.a == 1"
    - "object.spec.replicas > 'a'"
    - "'a' + object.spec.replicas == ''"
    - "object.spec.template.spec.containers[1] == 1"
    - "object.spec.template.spec.containers.name == 1"
    - "object.spec.replicas && true"
  untyped-calls:
    binding: *warn
    check:
    - "size(object.spec.replicas) == 1"
    - "object.spec.replicas.startsWith('a')"
    - "object.spec.replicas.all(a, true)"
    - "1 in object.spec.replicas"
    - "!object.spec.replicas"
    - "int(object.kind) == 1"
    - "object.spec.template.spec.containers[0].args.join('-') == 'a-b' && object.kind.indexOf('e') == 1"
    - "object.spec.template.spec.containers.map(c, c.args).flatten().exists(a, a == 'b')"
    - "sets.contains(object.spec.template.spec.containers[0].args, ['a']) && string(object.spec.replicas) == '3'"
    - "'%s %s'.format([object.metadata.labels, object.spec.paused]) == '{\"app\":\"web\"} true'"
    - "!has(object.?spec.none.more) && !oldObject.?spec.hasValue() && object.spec.?none.orValue([]).all(a, false)"
    - "timestamp(object.metadata.creationTimestamp) > timestamp('2020-01-01T00:00:00Z')"
    - "[object, oldObject].filter(o, o != null).all(o, o.spec == object.spec && 'status' in o)"
    - "has(object.metadata.managedFields) && !has(object.metadata.resourceVersion) && object.status == {}"
    - "has(object.spec.template.spec.containers.name)"
  request:
    binding: *warn
    user: ada
    check:
    - "request.operation == 'CREATE' && request.dryRun && request.name == 'request' && request.namespace == 'shop'"
    - "request.kind.kind == 'Deployment' && request.requestResource.resource == 'deployments'"
    - "request.userInfo.username == 'ada' && request.userInfo.groups == ['system:authenticated']"
    - "request.options.kind == 'CreateOptions' && request.options.dryRun == ['All']"
    - "request.subResource == ''"
    - "has(request.userInfo.extra)"
    - "namespaceObject.metadata.labels.stage == 'test' && namespaceObject.status.phase == 'Active'"
  authorizer:
    binding: *warn
    user: ada
    check:
    - "authorizer.requestResource.check('create').allowed() && !authorizer.requestResource.check('delete').allowed()"
    - "authorizer.group('').resource('configmaps').namespace('shop').name('high').check('get').allowed()"
    - "authorizer.group('').resource('configmaps').name('high').subresource('a').check('get').allowed()"
    - "authorizer.serviceAccount('shop', 'a').group('apps').resource('a').check('create').allowed()"
    - "authorizer.serviceAccount('other', 'a').group('apps').resource('a').check('create').allowed()"
    - "authorizer.serviceAccount('shop', 'a').path('/healthz').check('get').allowed()"
    - "authorizer.path('/healthz').check('get').allowed()"
    - "authorizer.requestResource.check('create').reason().startsWith('RBAC: allowed by ClusterRoleBinding')"
    - "!authorizer.requestResource.fieldSelector('a=b').labelSelector('!').check('list').errored()"
    - "authorizer.path(' ').check('get').allowed()"
    - "authorizer.serviceAccount('A', 'a').path('/').check('get').allowed()"
  variables:
    binding: *warn
    check: ["variables.odd", "variables.broken == 1", "variables.may.check('get').allowed()", "variables.maybe.orValue(1) == 1"]
    policy:
      variables:
      - {name: count, expression: object.spec.replicas}
      - {name: odd, expression: "variables.count % 2 == 1"}
      - {name: broken, expression: object.none}
      - {name: may, expression: authorizer.requestResource}
      - {name: maybe, expression: "object.?none"}
  update: {method: PATCH, body: {spec: {replicas: 2}}, check: ["object.spec.replicas >= oldObject.spec.replicas"]}
  delete: {method: DELETE, check: ["object != null || oldObject.spec.replicas == 0"]}
  scale: {method: PATCH, subresource: /scale, body: {spec: {replicas: 9}}, rule: {resources: [deployments/scale]}, check: ["object.kind != 'Scale'"]}
  namespace: {target: namespace, check: ["namespaceObject != null"]}
  namespace-update: {target: namespace, method: PATCH, body: {metadata: {labels: {a: b}}}, check: ["namespaceObject != null"]}
  exempt-review: {target: review, check: ["false"]}
  exempt-binding: {target: binding, check: ["false"]}
  equivalent: {target: widget, rule: {apiVersions: [v2]}, check: ["request.requestKind.version == 'v1'", "object.apiVersion != 'example.com/v2'"]}
  exact: {target: widget, rule: {apiVersions: [v2]}, check: ["false"], policy: {matchConstraints: {matchPolicy: Exact}}}
  selected: {check: ["false"], binding: {matchResources: {namespaceSelector: {matchLabels: {stage: test}}}}}
  not-selected: {check: ["false"], binding: {matchResources: {objectSelector: {matchLabels: {app: db}}}}}
  excluded: {check: ["false"], binding: {matchResources: {excludeResourceRules: [{apiGroups: [apps], apiVersions: ["*"], resources: ["*"], operations: [CREATE]}]}}}

  condition-true: {check: ["false"], policy: {matchConditions: [{name: a, expression: "namespaceObject == null"}]}}
  condition-false: {check: ["false"], policy: {matchConditions: [{name: a, expression: "object.a == 1"}, {name: b, expression: "false"}]}}
  condition-errors: {check: ["true"], policy: {matchConditions: [{name: a, expression: "object.a == 1"}, {name: b, expression: "object.b == 1"}]}}
  condition-ignored: {check: ["false"], policy: {failurePolicy: Ignore, matchConditions: [{name: a, expression: "object.a == 1"}]}}
  condition-budget: {check: ["true"], policy: {matchConditions: [{name: a, expression: *c}, {name: b, expression: *c}, {name: c, expression: *c}, {name: d, expression: *c}]}}

  param-admits: {check: *limit, policy: *maps, binding: *high}
  param-denies: {check: *limit, policy: *maps, binding: *low}
  param-selector: {check: *limit, policy: *maps, binding: *both}
  param-missing: {check: *limit, policy: *maps, binding: *one}
  param-optional: {check: ["false"], policy: *maps, binding: {paramRef: {name: low, namespace: default, parameterNotFoundAction: Allow}}}
  param-null: {check: ["params == null"], policy: *maps}
  param-custom: {check: ["params.apiVersion == 'example.com/v2'", "params.spec.size > 1"], policy: *widgets, binding: *one}
  param-unknown: {check: ["true"], policy: *unknown, binding: *one}
  param-needs-namespace: {target: widget, check: *limit, policy: *maps, binding: *low}
  param-has-no-namespace: {check: ["true"], policy: *widgets, binding: {paramRef: {name: one, namespace: shop, parameterNotFoundAction: Deny}}}
  access-to-kind: {check: *limit, policy: *maps, policyBy: ada}
  access-granted: {check: *limit, policy: *maps, binding: *high, bindingBy: ada}
  access-to-name: {check: *limit, policy: *maps, binding: *low, bindingBy: ada}
  access-to-list: {check: *limit, policy: *maps, binding: *both, bindingBy: ada}
  access-to-unknown: {check: *limit, policy: *unknown, binding: *low, bindingBy: ada}
  access-without-policy: {check: ["true"], binding: {policyName: none, paramRef: {name: high, parameterNotFoundAction: Deny}}, bindingBy: ada}
  access-of-mutation: {apply: *more, policy: *maps, policyBy: ada}

  compile-names: {check: ["params.a == 1", "variables.a", "request.uid == ''", "Object{} == null", "jsonpatch.escapeKey('') == ''"]}
  compile-results: {check: ["object.spec.paused", "request", "null"], policy: {auditAnnotations: [{key: a, valueExpression: "1"}]}}
  compile-message: {policy: {validations: [{expression: "true", messageExpression: "authorizer.path('/').check('get').reason()"}]}}
  compile-variables: {check: ["variables.b > 'a'"], policy: {variables: [{name: a, expression: variables.b}, {name: b, expression: "1"}], matchConditions: [{name: a, expression: "variables.b == 1"}]}}
  compile-mutations: {apply: "Object.spec{}", patch: "[JSONPatch{op: 1}]"}
  compile-empty-patch: {patch: "[]"}

  types-right: {show: typeChecking, check: ["object.spec.replicas > 1 && object.metadata.namespace in object.metadata.labels"]}
  types-wrong:
    show: typeChecking
    rule: {resources: [deployments, daemonsets, deployments/scale]}
    policy:
      paramKind: {apiVersion: v1, kind: ConfigMap}
      variables: [{name: name, expression: object.metadata.name}]
      validations:
      - {expression: "object.spec.replicas > '1'", messageExpression: "'a' + params.immutable"}
      - {expression: "variables.name > 1"}
  types-custom: {show: typeChecking, target: widget, check: ["object.spec.size > '1'", "object.spec.none < 1", "has(object.metadata.labels)"]}
  types-wildcard: {show: typeChecking, rule: {apiVersions: ["*"]}, check: ["object.none == 1"]}

  apply: {apply: *more, show: /spec/replicas}
  apply-reinvoked: {apply: *more, policy: {reinvocationPolicy: IfNeeded}, show: /spec/replicas}
  apply-update: {apply: *more, method: PATCH, body: {spec: {replicas: 5}}, show: /spec/replicas}
  apply-to-act: {target: placement, apply: "Object{target: Object.target{name: 'b'}}"}
  patch-scale: {patch: "[JSONPatch{op: 'add', path: '/spec/replicas', value: 6}]", method: PATCH, subresource: /scale, body: {spec: {replicas: 5}}, rule: {resources: [deployments/scale]}, show: /spec/replicas}
  apply-delete: {apply: *more, method: DELETE}
  apply-skipped: {apply: *more, policy: {matchConditions: [{name: a, expression: "false"}]}, show: /spec/replicas}
  apply-params: {apply: "Object{metadata: Object.metadata{labels: {params.metadata.name: namespaceObject.metadata.name}}}", policy: *maps, binding: *both, show: /metadata/labels}
  apply-param-missing: {apply: *more, policy: *maps, binding: *one}
  apply-param-unknown: {apply: *more, policy: *unknown, binding: *one}
  apply-sidecar:
    apply: "Object{spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{containers: [Object.spec.template.spec.containers{name: 'side', image: 'side', ?tty: object.?none}]}}}}"
    show: /spec/template/spec/containers
  apply-atomic-list: {apply: "Object{spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{containers: [Object.spec.template.spec.containers{name: 'web', args: ['c']}]}}}}"}
  apply-atomic-struct: {apply: "Object{spec: Object.spec{selector: Object.spec.selector{}}}"}
  apply-clear-list: {apply: "Object{spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{containers: [Object.spec.template.spec.containers{name: 'web', args: []}]}}}}", show: /spec/template/spec/containers/0/args}
  apply-to-each: {apply: "Object{spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{containers: object.spec.template.spec.containers.map(c, Object.spec.template.spec.containers{name: c.name, image: 'mirror/' + c.image})}}}}", show: /spec/template/spec/containers/0/image}
  apply-namespace: {apply: "Object{metadata: Object.metadata{namespace: 'default'}}"}
  apply-type-name: {apply: "Object{spec: Object.status{}}"}
  apply-unknown-field: {apply: "Object{spec: Object.spec{none: 1}}"}
  apply-wrong-type: {apply: "Object{spec: Object.spec{replicas: 'a'}}"}
  apply-invalid: {apply: "Object{spec: Object.spec{replicas: -1}}"}
  apply-custom: {target: widget, rule: {apiVersions: [v2]}, apply: "Object{spec: Object.spec{tags: [object.apiVersion]}}", show: /spec}
  patch: {patch: "[JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('a.b/c'), value: 'd'}, JSONPatch{op: 'move', from: '/metadata/labels/app', path: '/metadata/labels/b'}]", show: /metadata/labels}
  patch-object: {patch: "[JSONPatch{op: 'replace', path: '/spec/strategy', value: Object.spec.strategy{type: 'Recreate'}}]", show: /spec/strategy}
  patch-after-apply: {apply: *more, patch: "[JSONPatch{op: 'add', path: '/spec/replicas', value: variables.twice}]", policy: {variables: [{name: twice, expression: "double(object.spec.replicas) * 2.0"}]}, show: /spec/replicas}
  patch-after-error: {apply: "Object{a: object.none}", patch: "[JSONPatch{op: 'remove', path: '/spec/replicas'}]", policy: {failurePolicy: Ignore}, show: /spec/replicas}
  patch-two-errors: {apply: "Object{a: object.none}", patch: "[JSONPatch{op: 'fly', path: '/a'}]"}
  patch-nothing: {patch: "object.spec.paused ? [] : [JSONPatch{}]"}
  patch-test-fails: {patch: "[JSONPatch{op: 'remove', path: '/spec/replicas'}, JSONPatch{op: 'test', path: '/kind', value: 'a'}]", show: /spec/replicas}
  patch-test-missing: {patch: "[JSONPatch{op: 'test', path: '/a/b', value: 'a'}]"}
  patch-missing-path: {patch: "[JSONPatch{op: 'add', path: '/metadata/annotations/a', value: 'a'}]"}
  patch-missing-key: {patch: "[JSONPatch{op: 'remove', path: '/spec/none'}]"}
  patch-unknown-field: {patch: "[JSONPatch{op: 'add', path: '/spec/none', value: 1}]", policy: {failurePolicy: Ignore}}
  patch-wrong-type: {patch: "[JSONPatch{op: 'add', path: '/spec/replicas', value: 'a'}]"}
  patch-custom: {target: widget, patch: "[JSONPatch{op: 'remove', path: '/spec/color'}, JSONPatch{op: 'add', path: '/spec/none', value: 1}]", show: /spec}
