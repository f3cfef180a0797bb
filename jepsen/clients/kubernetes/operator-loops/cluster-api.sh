# Cluster API: admission and conversion webhooks, server-side apply, the scale subresource, finalizers.
modules=(sigs.k8s.io/cluster-api@v1.14.2 sigs.k8s.io/cluster-api/api@v1.14.2)
package=sigs.k8s.io/cluster-api/core

provider() { # the definitions of an infrastructure provider that does nothing
  local kind
  for kind in IdleCluster IdleMachine IdleMachineTemplate; do cat <<Y; done
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ${kind,,}s.infrastructure.cluster.x-k8s.io
  labels: {cluster.x-k8s.io/v1beta2: v1}
spec:
  group: infrastructure.cluster.x-k8s.io
  scope: Namespaced
  names: {kind: $kind, plural: ${kind,,}s}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
Y
}

objects() { # the Cluster is written in a version that is not the stored one
  cat <<'Y'
apiVersion: infrastructure.cluster.x-k8s.io/v1
kind: IdleCluster
metadata: {name: demo}
spec: {controlPlaneEndpoint: {host: example.com, port: 6443}}
status: {initialization: {provisioned: true}}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1
kind: IdleMachineTemplate
metadata: {name: demo}
spec: {template: {spec: {size: small}}}
---
apiVersion: cluster.x-k8s.io/v1beta1
kind: Cluster
metadata: {name: demo}
spec:
  infrastructureRef: {apiVersion: infrastructure.cluster.x-k8s.io/v1, kind: IdleCluster, name: demo}
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: MachineDeployment
metadata: {name: workers}
spec:
  clusterName: demo
  selector: {}
  template:
    spec:
      clusterName: demo
      bootstrap: {dataSecretName: none}
      infrastructureRef: {apiGroup: infrastructure.cluster.x-k8s.io, kind: IdleMachineTemplate, name: demo}
Y
}

scenario() { # scenario MODULE_DIR
  { k kustomize "$1/core/config/default"; provider; } | install_manifests
  start_operator capi-system capi-manager --webhook-port "$port" --webhook-cert-dir "$dir" \
    --webhook-cert-name apiserver.crt --webhook-key-name apiserver.key --health-addr 0 --diagnostics-address 0

  objects | k apply -f - >/dev/null
  expect "its conversion webhook converts a write" '^infrastructure.cluster.x-k8s.io$' \
    k get cluster demo -o 'jsonpath={.spec.infrastructureRef.apiGroup}'
  expect "its mutating webhook sets defaults" '^1$' k get machinedeployment workers -o 'jsonpath={.spec.replicas}'
  expect "its validating webhook refuses" 'clusterName: Forbidden: field is immutable' \
    k patch machinedeployment workers --dry-run=server --type merge -p '{"spec":{"clusterName":"other"}}'
  expect "provisions the cluster" Provisioned k get cluster demo
  expect "its conversion webhook converts a list" 'true$' \
    k get clusters.v1beta1.cluster.x-k8s.io -o 'jsonpath={.items[0].status.infrastructureReady}'
  k scale machinedeployment workers --replicas 3 >/dev/null
  expect "scales to three machines" '^Pending Pending Pending$' k get machines -o 'jsonpath={.items[*].status.phase}'
  k delete cluster demo --wait=false >/dev/null
  expect "deletes the cluster with all its parts" '^No resources' k get clusters,machinedeployments,machinesets,machines,idlemachines
}
