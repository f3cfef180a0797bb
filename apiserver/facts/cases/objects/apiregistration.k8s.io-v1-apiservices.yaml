object:
  metadata: {name: v1.example.com}
  spec: {group: example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 10, service: {namespace: a, name: b}}
cases:
- {case: a remote one}
- {case: a local one, set: {spec/service: null}}
- {case: another name, set: {metadata/name: x}}
- {case: a name that is no path segment, set: {metadata/name: a%b}}
- {case: the core group, set: {metadata/name: v1., spec/group: ""}}
- {case: no group, set: {metadata/name: v2., spec/group: "", spec/version: v2}}
- {case: bad group and version, set: {spec/group: A_, spec/version: "1"}}
- {case: the highest priorities, set: {spec/groupPriorityMinimum: 20000, spec/versionPriority: 1000}}
- {case: bad priorities, set: {spec/groupPriorityMinimum: 20001, spec/versionPriority: 0}}
- {case: a bad service, set: {spec/service: {port: 0}}}
- {case: trust twice, set: {spec/caBundle: YWJjZA==, spec/insecureSkipTLSVerify: true}}
- {case: trust without a service, set: {spec/service: null, spec/caBundle: YWJjZA==, spec/insecureSkipTLSVerify: true}}
- {case: another version, do: update, set: {spec/version: v2}}
- {case: another service, do: update, set: {spec/service/name: c}}
- {case: a condition, do: status, set: {metadata/labels: {a: b}, status/conditions: [{type: A, status: "True"}]}}
- {case: a bad condition, do: status, set: {status/conditions: [{type: A, status: maybe}]}}
mistakes: [10, 5, 0]
