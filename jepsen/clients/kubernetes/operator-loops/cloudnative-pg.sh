# CloudNativePG: admission webhooks, and a database cluster as far as it gets without containers.
modules=(github.com/cloudnative-pg/cloudnative-pg@v1.30.0)
package=github.com/cloudnative-pg/cloudnative-pg/cmd/manager

scenario() { # scenario MODULE_DIR
  install_manifests <"$1/releases/cnpg-1.30.0.yaml"
  # It looks for its own binary where its image has it.
  mkdir "$dir/operator"
  ln -s "$binary" "$dir/operator/manager_$(go env GOARCH)"
  OPERATOR_NAMESPACE=cnpg-system WEBHOOK_CERT_DIR="$dir" \
    start_operator cnpg-system cnpg-manager controller --webhook-port "$port" --metrics-bind-address 0

  expect "its mutating webhook sets defaults" '^app$' k create -f - -o 'jsonpath={.spec.bootstrap.initdb.database}' <<'Y'
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: db}
spec: {instances: 1, storage: {size: 2Gi}}
Y
  expect "its validating webhook refuses" "can't shrink existing storage" \
    k patch cluster db --dry-run=server --type merge -p '{"spec":{"storage":{"size":"1Gi"}}}'
  expect "makes secrets, services, a claim and a job" 'secret/db-app.*service/db-rw.*claim/db-1.*db-1-initdb' \
    k get secrets,services,pvc,jobs -o name
  expect "writes the status" 'Setting up primary' k get cluster db
  k delete service db-rw --wait=false >/dev/null
  expect "makes a deleted service again" '^service/db-rw$' k get service db-rw -o name
  k delete cluster db >/dev/null
  expect "what the cluster owned is collected" '^No resources' k get secrets,services,jobs -l cnpg.io/cluster=db
}
