# Custom resources: definitions, their objects, and what kubectl knows of them.
group custom

domain="kt$run.example.com" domain="${domain,,}"
cat >"$tmp/definition.yaml" <<Y
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.$domain}
spec:
  group: $domain
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget, shortNames: [wd], categories: [every]}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size, labelSelectorPath: .status.selector}}
    selectableFields: [{jsonPath: .spec.color}]
    additionalPrinterColumns:
    - {name: Size, type: integer, jsonPath: .spec.size}
    - {name: Color, type: string, jsonPath: .spec.color, priority: 1}
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        type: object
        description: A widget.
        properties:
          spec:
            type: object
            required: [size]
            properties:
              size: {type: integer, minimum: 0, maximum: 10, description: How many there are.}
              color: {type: string, enum: [red, green, blue], default: red}
              port: {x-kubernetes-int-or-string: true}
              any: {type: object, x-kubernetes-preserve-unknown-fields: true}
              parts:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items: {type: object, required: [name], properties: {name: {type: string}, count: {type: integer, default: 1}}}
          status:
            type: object
            properties:
              size: {type: integer}
              selector: {type: string}
              conditions: {type: array, items: {type: object, properties: {type: {type: string}, status: {type: string}}}}
  - name: v1beta1
    served: true
    storage: false
    deprecated: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
Y
widget() { # widget NAME SPEC
  printf -- '---\n%s\n' "{apiVersion: $domain/v1, kind: Widget, metadata: {name: $1}, spec: $2}"
}

fails "nothing before the definition" "error: the server doesn't have a resource type \"widgets\"" -- get widgets
prints "a definition" "customresourcedefinition.apiextensions.k8s.io/widgets.$domain created" -- apply -f "$tmp/definition.yaml"
prints "is established" "customresourcedefinition.apiextensions.k8s.io/widgets.$domain condition met" -- wait --for condition=established --timeout=30s "crd/widgets.$domain"
picks "its names" '.status.acceptedNames | tojson' '{"categories":["every"],"kind":"Widget","listKind":"WidgetList","plural":"widgets","shortNames":["wd"],"singular":"widget"}' -- get crd "widgets.$domain"
picks "its conditions" '[.status.conditions[] | .type + "=" + .status + " " + .reason] | sort | join(", ")' 'Established=True InitialNamesAccepted, NamesAccepted=True NoConflicts' -- get crd "widgets.$domain"
picks "its stored versions" '.status.storedVersions | tojson' '["v1"]' -- get crd "widgets.$domain"
shows "a resource more" "^widgets wd $domain/v1 true Widget" -- api-resources --api-group="$domain"
shows "versions more" "^$domain/v1\$" "^$domain/v1beta1\$" -- api-versions

widget a '{size: 3, parts: [{name: p}]}' >"$tmp/a.yaml"
prints "an object" "widget.$domain/a created" -- apply -f "$tmp/a.yaml"
prints "the same again, which lacks a default" "widget.$domain/a configured" -- apply -f "$tmp/a.yaml"
picks "with its defaults" '.spec | tojson' '{"color":"red","parts":[{"count":1,"name":"p"}],"size":3}' -- get widget a
prints "its columns" 'NAME SIZE READY AGE
a 3 AGE' -- get widgets
prints "all of them" 'NAME SIZE COLOR READY AGE
a 3 red AGE' -- get wd -o wide
prints "by category" 'NAME SIZE READY AGE
a 3 AGE' -- get every
warns "an old version says so" "Warning: $domain/v1beta1 Widget is deprecated; use $domain/v1 Widget" -- get "widgets.v1beta1.$domain"
picks "and has the same" '.apiVersion + " " + (.spec.size | tostring)' "$domain/v1beta1 3" -- get "widget.v1beta1.$domain" a
picks "a list" '.kind + " " + .items[0].kind + " " + .items[0].apiVersion' "WidgetList Widget $domain/v1" -- get --raw "/apis/$domain/v1/namespaces/$ns/widgets"

fails "an unknown field" "Error from server (BadRequest): error when creating \"STDIN\": Widget in version \"v1\" cannot be handled as a Widget: strict decoding error: unknown field \"spec.sise\"" \
  -- create -f - <<<"$(widget b '{size: 1, sise: 2}')"
warns "is only told when validation warns" 'Warning: unknown field "spec.sise"' -- create --validate=warn -f - <<<"$(widget b '{size: 1, sise: 2}')"
picks "and is not kept" '.spec | tojson' '{"color":"red","size":1}' -- get widget b
rejects "a value that does not fit" 'spec.size: Invalid value: 11: spec.size in body should be less than or equal to 10$' -- create -f - <<<"$(widget c '{size: 11}')"
rejects "a value that is none of those" 'spec.color: Unsupported value: "pink": supported values: "red", "green", "blue"$' -- create -f - <<<"$(widget c '{size: 1, color: pink}')"
rejects "another type" 'spec.size: Invalid value: "string": spec.size in body must be of type integer: "string"' -- create -f - <<<"$(widget c '{size: x}')"
rejects "a field that is missing" 'spec.size: Required value$' -- create -f - <<<"$(widget c '{color: red}')"
rejects "a part twice" 'spec.parts\[1\]: Duplicate value: {"name":"p"}$' -- create -f - <<<"$(widget c '{size: 1, parts: [{name: p}, {name: p}]}')"
prints "what may be anything" "widget.$domain/c created" -- create -f - <<<"$(widget c '{size: 1, port: http, any: {a: [1, {b: null}], c: x}, color: green}')"
picks "is kept as it is" '.spec.any | tojson' '{"a":[1,{"b":null}],"c":"x"}' -- get widget c
prints "selected by a field" 'NAME SIZE READY AGE
c 1 AGE' -- get widgets --field-selector spec.color=green
rejects "by one that cannot be" 'field label not supported: spec.size$' -- get widgets --field-selector spec.size=1

prints "scaled" "widget.$domain/a scaled" -- scale widget a --replicas=5
picks "that is a field" '.spec.size | tostring' 5 -- get widget a
picks "and a generation" '.metadata.generation | tostring' 2 -- get widget a
prints "a status" "widget.$domain/a patched" -- patch widget a --subresource=status --type=merge -p '{"status":{"size":5,"conditions":[{"type":"Ready","status":"True"}]},"spec":{"size":1}}'
prints "leaves the rest" 'NAME SIZE READY AGE
a 5 True AGE' -- get widget a
prints "which leaves the status" "widget.$domain/a patched" -- patch widget a --type=merge -p '{"status":{"size":1},"metadata":{"labels":{"x":"y"}}}'
picks "as it is" '(.status.size | tostring) + " " + (.metadata.generation | tostring)' '5 2' -- get widget a
rejects "no strategic patches" 'the server responded with the status code 415|the body of the request was in an unknown format - accepted media types include: application/json-patch\+json, application/merge-patch\+json, application/apply-patch\+yaml' -- patch widget a --type=strategic -p '{"spec":{"size":1}}'

widget d '{size: 1, parts: [{name: p, count: 2}]}' >"$tmp/d.yaml"
prints "server-side apply" "widget.$domain/d serverside-applied" -- apply --server-side -f "$tmp/d.yaml"
prints "by another" "widget.$domain/d serverside-applied" -- apply --server-side --field-manager=other -f - <<<"$(widget d '{size: 1, parts: [{name: q}]}')"
picks "parts have owners" '[.spec.parts[].name] | join(",")' p,q -- get widget d
rejects "a conflict" "conflict with \"kubectl\": .spec.parts\\[name=\"p\"\\].count\$" -- apply --server-side --field-manager=other -f - <<<"$(widget d '{size: 1, parts: [{name: p, count: 5}, {name: q}]}')"

shows "explain" "^GROUP: $domain\$" '^KIND: Widget$' '^ How many there are\.$' -- explain widget.spec.size
shows "explain what every object has" '^ metadata <ObjectMeta>$' '^ spec <Object>$' -- explain widget

sed 's/maximum: 10/maximum: 20/; s/count: {type: integer, default: 1}/count: {type: integer, default: 1}, kind: {type: string, default: plain}/' "$tmp/definition.yaml" >"$tmp/next.yaml"
prints "a schema changes" "customresourcedefinition.apiextensions.k8s.io/widgets.$domain configured" -- apply -f "$tmp/next.yaml"
becomes "and objects have its defaults" plain -- get widget a -o 'jsonpath={.spec.parts[0].kind}'
rejects "a name does not" 'spec.names.plural: Invalid value: "gadgets": field is immutable' -- patch crd "widgets.$domain" --type=merge -p '{"spec":{"names":{"plural":"gadgets"}}}'

quietly patch widget a --type=merge -p '{"metadata":{"finalizers":["example.com/wait"]}}'
shows "the definition goes" "^customresourcedefinition.apiextensions.k8s.io \"widgets.$domain\" deleted\$" -- delete crd "widgets.$domain" --wait=false
becomes "after its objects" 'widget.'"$domain"'/a' -- get widgets -o name
quietly patch widget a --type=merge -p '{"metadata":{"finalizers":null}}'
ends "when all have gone" 0 -- wait --for=delete "crd/widgets.$domain" --timeout=30s
quietly create -f "$tmp/definition.yaml"
quietly wait --for condition=established --timeout=30s "crd/widgets.$domain"
warns "another of its name has none" 'No resources found in NS namespace.' -- get widgets
quietly delete crd "widgets.$domain"
