# Admission by CEL: validating and mutating policies with their bindings and parameters, and match conditions.
group policies

# policy SORT SPEC: a policy for new config maps with the label `checked` in this namespace.
policy() {
  cat <<Y
apiVersion: admissionregistration.k8s.io/v1
kind: $1AdmissionPolicy
metadata: {name: $ns}
spec:
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $ns}}
    objectSelector: {matchLabels: {checked: always}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE]}]
  $2
Y
}
binding() { # binding SORT MORE
  printf -- '---\n%s\n' "{apiVersion: admissionregistration.k8s.io/v1, kind: $1AdmissionPolicyBinding, metadata: {name: $ns}, spec: {policyName: $ns, paramRef: {name: limits, parameterNotFoundAction: Deny}$2}}"
}
printf -- '---\n%s\n' '{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {checked: always}}, data: {size: "5"}}' >"$tmp/checked.yaml"
try=(create --dry-run=server -f "$tmp/checked.yaml")
# until_told REGEX: policies take effect a moment after they are written.
until_told() {
  local deadline=$((SECONDS + 60))
  until call "${try[@]}"; grep -Eq "$1" "$tmp/err" || [ $SECONDS -ge $deadline ]; do sleep 0.1; done
}

quietly create configmap limits --from-literal most=3
rejects "an expression that does not compile" "compilation failed: ERROR: <input>:1:1: undeclared reference to 'self'" \
  -- create -f - <<<"$(policy Validating 'validations: [{expression: self.a}]')"
warns "a policy is created without a warning" '' -- create -f - <<<"$(policy Validating "validations:
  - {expression: 'int(object.data.size) <= int(params.data.most)', messageExpression: '\"at most \" + params.data.most'}
  - {expression: '!has(object.spec)'}")"
becomes "its types are checked" '1 spec.validations[1].expression' \
  -- get validatingadmissionpolicy "$ns" -o 'jsonpath={.status.observedGeneration} {.status.typeChecking.expressionWarnings[*].fieldRef}'
prints "without a binding it does nothing" 'configmap/a created (server dry run)' -- "${try[@]}"
quietly apply -f - <<<"$(binding Validating ', validationActions: [Warn]')"
until_told Warning
warns "a binding that warns" "Warning: Validation failed for ValidatingAdmissionPolicy 'NS' with binding 'NS': at most 3" -- "${try[@]}"
quietly apply -f - <<<"$(binding Validating ', validationActions: [Deny]')"
until_told denied
fails "a binding that denies" "The configmaps \"a\" is invalid: : ValidatingAdmissionPolicy 'NS' with binding 'NS' denied request: at most 3" -- "${try[@]}"
prints "what it does not select passes" 'configmap/b created' -- create configmap b --from-literal size=5

quietly create -f - <<<"$(policy Mutating "reinvocationPolicy: Never
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: 'Object{data: {\"size\": params.data.most}}'}}]")"
quietly create -f - <<<"$(binding Mutating '')"
becomes "a mutation comes before the validation" 3 -- "${try[@]}" -o 'jsonpath={.data.size}'
quietly patch configmap limits -p '{"data": {"most": "2"}}'
becomes "a changed parameter counts" 2 -- "${try[@]}" -o 'jsonpath={.data.size}'
quietly delete mutatingadmissionpolicy,validatingadmissionpolicy "$ns"
becomes "deleted policies do nothing" 5 -- "${try[@]}" -o 'jsonpath={.data.size}'
quietly delete mutatingadmissionpolicybinding,validatingadmissionpolicybinding "$ns"

# webhook CONDITION FAILURE-POLICY: one that nobody answers, so a request fails if it is called.
webhook() {
  cat <<Y
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: $ns}
webhooks:
- name: nobody.example.com
  clientConfig: {url: "https://127.0.0.1:1"}
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: $2
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $ns}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE]}]
  matchConditions: [{name: size, expression: '$1'}]
Y
}
rejects "a match condition that is no bool" 'must evaluate to bool but got dyn' -- apply -f - <<<"$(webhook object.data Fail)"
quietly apply -f - <<<"$(webhook 'object.data.size == "5"' Fail)"
until_told 'failed calling'
rejects "a true match condition calls the webhook" 'failed calling webhook "nobody.example.com"' -- "${try[@]}"
prints "a false one does not" 'configmap/c created' -- create configmap c --from-literal size=4
fails "one with an error refuses" "error: failed to create configmap: configmaps \"d\" is forbidden: expression 'object.data.size == \"5\"' resulted in error: no such key: data" -- create configmap d
quietly apply -f - <<<"$(webhook 'object.data.size == "5"' Ignore)"
becomes "unless failures are ignored" 'configmap/d created' -- create configmap d
quietly delete validatingwebhookconfiguration "$ns"
