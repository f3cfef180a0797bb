# Rules in the schemas of custom resources (x-kubernetes-validations).
group rules

domain="kr$run.example.com" domain="${domain,,}"
definition() { # definition RULES, over an object with a spec
  cat <<Y
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ruled.$domain}
spec:
  group: $domain
  scope: Namespaced
  names: {plural: ruled, singular: ruled, kind: Ruled}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        x-kubernetes-validations:
        - {rule: "self.metadata.name.startsWith('r')", message: names begin with r}
        properties:
          spec:
            type: object
            properties:
              least: {type: integer}
              most: {type: integer}
              class: {type: string, maxLength: 20, x-kubernetes-validations: [{rule: self == oldSelf, message: class is immutable}]}
              mode: {type: string, enum: [a, b], x-kubernetes-validations: [{rule: "self != 'b'", reason: FieldValueForbidden}]}
              hosts: {type: array, maxItems: 5, items: {type: string, maxLength: 30, x-kubernetes-validations: [{rule: "!self.endsWith('.')", messageExpression: "'no dot behind ' + self"}]}}
              limits: {type: object, maxProperties: 5, additionalProperties: {type: string, maxLength: 10, x-kubernetes-validations: [{rule: isQuantity(self)}]}}
              many: {type: array, items: {type: string}}
            x-kubernetes-validations:
$1
Y
}
good="$(
  cat <<'Y'
            - {rule: "!has(self.least) || !has(self.most) || self.least <= self.most", message: least must not be more than most, fieldPath: .least}
            - {rule: "self.most < 100 || self.hosts.size() > 0"}
Y
)"
ruled() { # ruled NAME SPEC
  printf -- '---\n%s\n' "{apiVersion: $domain/v1, kind: Ruled, metadata: {name: $1}, spec: $2}"
}

refused() { # refused RULE TEXT
  rejects "refused: $1" "$2" -- create -f - <<<"$(definition "            - {rule: \"$1\"}")"
}
refused "self.lest > 1" "ERROR: <input>:1:5: undefined field 'lest'\$"
refused "self.least + 'a' == self.most" "ERROR: <input>:1:12: found no matching overload for '_\+_' applied to '\(int, string\)'\$"
refused "self.least" 'cel expression must evaluate to a bool$'
refused "self.many.all(x, self.many.all(y, x != y))" 'rule: Forbidden: estimated rule cost exceeds budget by factor of more than 100x \(try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared\)$'
refused "duration('x') > duration('1h')" 'ERROR: <input>:1:10: invalid duration argument$'
definition "$good" >"$tmp/ruled.yaml"
prints "a definition with rules" "customresourcedefinition.apiextensions.k8s.io/ruled.$domain created" -- create -f "$tmp/ruled.yaml"
quietly wait --for condition=established --timeout=30s "crd/ruled.$domain"
quietly get ruled

prints "an object that is right" "ruled.$domain/ra created" -- create -f - <<<"$(ruled ra '{least: 1, most: 2, class: x, hosts: [a.b], limits: {cpu: 100m}}')"
rejects "a rule over the whole" 'The Ruled "xa" is invalid: <nil>: Invalid value: names begin with r$' -- create -f - <<<"$(ruled xa '{most: 2}')"
rejects "one that blames a field" 'spec.least: Invalid value: least must not be more than most$' -- create -f - <<<"$(ruled rb '{least: 3, most: 2}')"
rejects "one without a message" 'spec: Invalid value: failed rule: self.most < 100 \|\| self.hosts.size\(\) > 0$' -- create -f - <<<"$(ruled rb '{most: 200, hosts: []}')"
rejects "one that fails" 'spec: Invalid value: "object": no such key: hosts evaluating rule: self.most < 100 \|\| self.hosts.size\(\) > 0$' -- create -f - <<<"$(ruled rb '{most: 200}')"
rejects "one with a reason" "spec.mode: Forbidden: failed rule: self != 'b'\$" -- create -f - <<<"$(ruled rb '{most: 2, mode: b}')"
rejects "one that makes its message" 'spec.hosts\[1\]: Invalid value: "c.": no dot behind c.$' -- create -f - <<<"$(ruled rb '{most: 2, hosts: [a, c.]}')"
rejects "one over values of a map" 'spec.limits\[cpu\]: Invalid value: "much": failed rule: isQuantity\(self\)$' -- create -f - <<<"$(ruled rb '{most: 2, limits: {cpu: much}}')"
rejects "none if the object is wrong otherwise" '<nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation' -- create -f - <<<"$(ruled rb '{most: 2, mode: c}')"
rejects "what may not change" 'spec.class: Invalid value: "y": class is immutable$' -- patch ruled ra --type=merge -p '{"spec":{"class":"y"}}'
prints "what may come" "ruled.$domain/ra patched" -- patch ruled ra --type=merge -p '{"spec":{"mode":"a"}}'

definition "$good
            - {rule: \"!has(self.most) || self.most > 5\", message: most is more than 5}" >"$tmp/next.yaml"
quietly replace -f "$tmp/next.yaml"
until ! k create --dry-run=server -f - <<<"$(ruled rc '{most: 2}')" >/dev/null 2>&1; do sleep 0.1; done
prints "what was wrong before may stay" "ruled.$domain/ra patched" -- patch ruled ra --type=merge -p '{"metadata":{"labels":{"a":"b"}}}'
warns "with a warning" "Warning: spec: Invalid value: most is more than 5" -- label ruled ra c=d
rejects "until it changes" 'spec: Invalid value: most is more than 5$' -- patch ruled ra --type=merge -p '{"spec":{"most":3}}'
quietly delete crd "ruled.$domain"
