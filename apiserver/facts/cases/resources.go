package main

import (
	"context"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/registry/rest"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	_ "k8s.io/kubernetes/pkg/apis/admissionregistration/install"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	_ "k8s.io/kubernetes/pkg/apis/autoscaling/install"
	_ "k8s.io/kubernetes/pkg/apis/batch/install"
	_ "k8s.io/kubernetes/pkg/apis/certificates/install"
	_ "k8s.io/kubernetes/pkg/apis/coordination/install"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	_ "k8s.io/kubernetes/pkg/apis/discovery/install"
	_ "k8s.io/kubernetes/pkg/apis/events/install"
	_ "k8s.io/kubernetes/pkg/apis/flowcontrol/install"
	_ "k8s.io/kubernetes/pkg/apis/networking/install"
	_ "k8s.io/kubernetes/pkg/apis/node/install"
	_ "k8s.io/kubernetes/pkg/apis/policy/install"
	_ "k8s.io/kubernetes/pkg/apis/rbac/install"
	_ "k8s.io/kubernetes/pkg/apis/resource/install"
	_ "k8s.io/kubernetes/pkg/apis/scheduling/install"
	_ "k8s.io/kubernetes/pkg/apis/storage/install"

	definitions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/install"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresourcedefinition"
	apiservices "k8s.io/kube-aggregator/pkg/apis/apiregistration/install"
	"k8s.io/kube-aggregator/pkg/registry/apiservice"
	"k8s.io/kubernetes/pkg/api/legacyscheme"

	"k8s.io/kubernetes/pkg/registry/admissionregistration/mutatingadmissionpolicy"
	"k8s.io/kubernetes/pkg/registry/admissionregistration/mutatingadmissionpolicybinding"
	"k8s.io/kubernetes/pkg/registry/admissionregistration/mutatingwebhookconfiguration"
	"k8s.io/kubernetes/pkg/registry/admissionregistration/validatingadmissionpolicy"
	"k8s.io/kubernetes/pkg/registry/admissionregistration/validatingadmissionpolicybinding"
	"k8s.io/kubernetes/pkg/registry/admissionregistration/validatingwebhookconfiguration"
	"k8s.io/kubernetes/pkg/registry/apps/controllerrevision"
	"k8s.io/kubernetes/pkg/registry/apps/daemonset"
	"k8s.io/kubernetes/pkg/registry/apps/deployment"
	"k8s.io/kubernetes/pkg/registry/apps/replicaset"
	"k8s.io/kubernetes/pkg/registry/apps/statefulset"
	"k8s.io/kubernetes/pkg/registry/autoscaling/horizontalpodautoscaler"
	"k8s.io/kubernetes/pkg/registry/batch/cronjob"
	"k8s.io/kubernetes/pkg/registry/batch/job"
	"k8s.io/kubernetes/pkg/registry/certificates/certificates"
	"k8s.io/kubernetes/pkg/registry/coordination/lease"
	"k8s.io/kubernetes/pkg/registry/coordination/leasecandidate"
	"k8s.io/kubernetes/pkg/registry/core/configmap"
	"k8s.io/kubernetes/pkg/registry/core/endpoint"
	"k8s.io/kubernetes/pkg/registry/core/event"
	"k8s.io/kubernetes/pkg/registry/core/limitrange"
	"k8s.io/kubernetes/pkg/registry/core/namespace"
	"k8s.io/kubernetes/pkg/registry/core/node"
	"k8s.io/kubernetes/pkg/registry/core/persistentvolume"
	"k8s.io/kubernetes/pkg/registry/core/persistentvolumeclaim"
	"k8s.io/kubernetes/pkg/registry/core/pod"
	"k8s.io/kubernetes/pkg/registry/core/podtemplate"
	"k8s.io/kubernetes/pkg/registry/core/replicationcontroller"
	"k8s.io/kubernetes/pkg/registry/core/resourcequota"
	"k8s.io/kubernetes/pkg/registry/core/secret"
	"k8s.io/kubernetes/pkg/registry/core/service"
	"k8s.io/kubernetes/pkg/registry/core/serviceaccount"
	"k8s.io/kubernetes/pkg/registry/discovery/endpointslice"
	"k8s.io/kubernetes/pkg/registry/flowcontrol/flowschema"
	"k8s.io/kubernetes/pkg/registry/flowcontrol/prioritylevelconfiguration"
	"k8s.io/kubernetes/pkg/registry/networking/ingress"
	"k8s.io/kubernetes/pkg/registry/networking/ingressclass"
	"k8s.io/kubernetes/pkg/registry/networking/ipaddress"
	"k8s.io/kubernetes/pkg/registry/networking/networkpolicy"
	"k8s.io/kubernetes/pkg/registry/networking/servicecidr"
	"k8s.io/kubernetes/pkg/registry/node/runtimeclass"
	"k8s.io/kubernetes/pkg/registry/policy/poddisruptionbudget"
	"k8s.io/kubernetes/pkg/registry/rbac/clusterrole"
	"k8s.io/kubernetes/pkg/registry/rbac/clusterrolebinding"
	"k8s.io/kubernetes/pkg/registry/rbac/role"
	"k8s.io/kubernetes/pkg/registry/rbac/rolebinding"
	"k8s.io/kubernetes/pkg/registry/resource/deviceclass"
	"k8s.io/kubernetes/pkg/registry/resource/devicetaintrule"
	"k8s.io/kubernetes/pkg/registry/resource/resourceclaim"
	"k8s.io/kubernetes/pkg/registry/resource/resourceclaimtemplate"
	"k8s.io/kubernetes/pkg/registry/resource/resourceslice"
	"k8s.io/kubernetes/pkg/registry/scheduling/priorityclass"
	"k8s.io/kubernetes/pkg/registry/storage/csidriver"
	"k8s.io/kubernetes/pkg/registry/storage/csinode"
	"k8s.io/kubernetes/pkg/registry/storage/csistoragecapacity"
	"k8s.io/kubernetes/pkg/registry/storage/storageclass"
	"k8s.io/kubernetes/pkg/registry/storage/volumeattachment"
	"k8s.io/kubernetes/pkg/registry/storage/volumeattributesclass"
)

// What upstream does with objects that come through the main path.
type strategy interface {
	rest.RESTCreateStrategy
	rest.RESTUpdateStrategy
}

type parts map[string]rest.RESTUpdateStrategy

// A resource: its strategy, and those of its parts by the last word of their paths.
type served struct {
	kind  string
	main  strategy
	parts parts
}

var claims = resourceclaim.NewStrategy(namespaces{}, everybody{})

func init() {
	definitions.Install(legacyscheme.Scheme)
	apiservices.Install(legacyscheme.Scheme)
}

// Every resource that can be recorded. Services miss what their allocators fill in.
var resources = map[string]served{
	"/v1/configmaps":             {"ConfigMap", configmap.Strategy, nil},
	"/v1/endpoints":              {"Endpoints", endpoint.Strategy, nil},
	"/v1/events":                 {"Event", event.Strategy, nil},
	"/v1/limitranges":            {"LimitRange", limitrange.Strategy, nil},
	"/v1/namespaces":             {"Namespace", namespace.Strategy, parts{"status": namespace.StatusStrategy, "finalize": namespace.FinalizeStrategy}},
	"/v1/nodes":                  {"Node", node.Strategy, parts{"status": node.StatusStrategy}},
	"/v1/persistentvolumeclaims": {"PersistentVolumeClaim", persistentvolumeclaim.Strategy, parts{"status": persistentvolumeclaim.StatusStrategy}},
	"/v1/persistentvolumes":      {"PersistentVolume", persistentvolume.Strategy, parts{"status": persistentvolume.StatusStrategy}},
	"/v1/pods": {"Pod", pod.Strategy, parts{
		"status": pod.StatusStrategy, "ephemeralcontainers": pod.EphemeralContainersStrategy, "resize": pod.ResizeStrategy,
	}},
	"/v1/podtemplates":           {"PodTemplate", podtemplate.Strategy, nil},
	"/v1/replicationcontrollers": {"ReplicationController", replicationcontroller.Strategy, parts{"status": replicationcontroller.StatusStrategy}},
	"/v1/resourcequotas":         {"ResourceQuota", resourcequota.Strategy, parts{"status": resourcequota.StatusStrategy}},
	"/v1/secrets":                {"Secret", secret.Strategy, nil},
	"/v1/serviceaccounts":        {"ServiceAccount", serviceaccount.Strategy, nil},
	"/v1/services":               {"Service", service.Strategy, parts{"status": service.StatusStrategy}},

	"admissionregistration.k8s.io/v1/mutatingadmissionpolicies":         {"MutatingAdmissionPolicy", mutatingadmissionpolicy.NewStrategy(nil, nil), nil},
	"admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings":   {"MutatingAdmissionPolicyBinding", mutatingadmissionpolicybinding.NewStrategy(nil, nil, nowhere{}), nil},
	"admissionregistration.k8s.io/v1/mutatingwebhookconfigurations":     {"MutatingWebhookConfiguration", mutatingwebhookconfiguration.Strategy, nil},
	"admissionregistration.k8s.io/v1/validatingadmissionpolicies":       {"ValidatingAdmissionPolicy", validatingadmissionpolicy.NewStrategy(nil, nil), parts{"status": validatingadmissionpolicy.NewStatusStrategy(validatingadmissionpolicy.NewStrategy(nil, nil))}},
	"admissionregistration.k8s.io/v1/validatingadmissionpolicybindings": {"ValidatingAdmissionPolicyBinding", validatingadmissionpolicybinding.NewStrategy(nil, nil, nowhere{}), nil},
	"admissionregistration.k8s.io/v1/validatingwebhookconfigurations":   {"ValidatingWebhookConfiguration", validatingwebhookconfiguration.Strategy, nil},

	"apiextensions.k8s.io/v1/customresourcedefinitions": {"CustomResourceDefinition", customresourcedefinition.NewStrategy(legacyscheme.Scheme), parts{
		"status": customresourcedefinition.NewStatusStrategy(legacyscheme.Scheme),
	}},

	"apiregistration.k8s.io/v1/apiservices": {"APIService", apiservice.NewStrategy(legacyscheme.Scheme), parts{
		"status": apiservice.NewStatusStrategy(legacyscheme.Scheme),
	}},

	"apps/v1/controllerrevisions": {"ControllerRevision", controllerrevision.Strategy, nil},
	"apps/v1/daemonsets":          {"DaemonSet", daemonset.Strategy, parts{"status": daemonset.StatusStrategy}},
	"apps/v1/deployments":         {"Deployment", deployment.Strategy, parts{"status": deployment.StatusStrategy}},
	"apps/v1/replicasets":         {"ReplicaSet", replicaset.Strategy, parts{"status": replicaset.StatusStrategy}},
	"apps/v1/statefulsets":        {"StatefulSet", statefulset.Strategy, parts{"status": statefulset.StatusStrategy}},

	"autoscaling/v1/horizontalpodautoscalers": {"HorizontalPodAutoscaler", horizontalpodautoscaler.Strategy, parts{"status": horizontalpodautoscaler.StatusStrategy}},
	"autoscaling/v2/horizontalpodautoscalers": {"HorizontalPodAutoscaler", horizontalpodautoscaler.Strategy, parts{"status": horizontalpodautoscaler.StatusStrategy}},

	"batch/v1/cronjobs": {"CronJob", cronjob.Strategy, parts{"status": cronjob.StatusStrategy}},
	"batch/v1/jobs":     {"Job", job.Strategy, parts{"status": job.StatusStrategy}},

	"certificates.k8s.io/v1/certificatesigningrequests": {"CertificateSigningRequest", certificates.Strategy, parts{
		"status": certificates.StatusStrategy, "approval": certificates.ApprovalStrategy,
	}},

	"coordination.k8s.io/v1/leases":               {"Lease", lease.Strategy, nil},
	"coordination.k8s.io/v1beta1/leasecandidates": {"LeaseCandidate", leasecandidate.Strategy, nil},
	"discovery.k8s.io/v1/endpointslices":          {"EndpointSlice", endpointslice.Strategy, nil},
	"events.k8s.io/v1/events":                     {"Event", event.Strategy, nil},

	"flowcontrol.apiserver.k8s.io/v1/flowschemas":                 {"FlowSchema", flowschema.Strategy, parts{"status": flowschema.StatusStrategy}},
	"flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations": {"PriorityLevelConfiguration", prioritylevelconfiguration.Strategy, parts{"status": prioritylevelconfiguration.StatusStrategy}},

	"networking.k8s.io/v1/ingressclasses":  {"IngressClass", ingressclass.Strategy, nil},
	"networking.k8s.io/v1/ingresses":       {"Ingress", ingress.Strategy, parts{"status": ingress.StatusStrategy}},
	"networking.k8s.io/v1/ipaddresses":     {"IPAddress", ipaddress.Strategy, nil},
	"networking.k8s.io/v1/networkpolicies": {"NetworkPolicy", networkpolicy.Strategy, nil},
	"networking.k8s.io/v1/servicecidrs":    {"ServiceCIDR", servicecidr.Strategy, parts{"status": servicecidr.StatusStrategy}},

	"node.k8s.io/v1/runtimeclasses":                    {"RuntimeClass", runtimeclass.Strategy, nil},
	"policy/v1/poddisruptionbudgets":                   {"PodDisruptionBudget", poddisruptionbudget.Strategy, parts{"status": poddisruptionbudget.StatusStrategy}},
	"rbac.authorization.k8s.io/v1/clusterrolebindings": {"ClusterRoleBinding", clusterrolebinding.Strategy, nil},
	"rbac.authorization.k8s.io/v1/clusterroles":        {"ClusterRole", clusterrole.Strategy, nil},
	"rbac.authorization.k8s.io/v1/rolebindings":        {"RoleBinding", rolebinding.Strategy, nil},
	"rbac.authorization.k8s.io/v1/roles":               {"Role", role.Strategy, nil},

	"resource.k8s.io/v1/deviceclasses":          {"DeviceClass", deviceclass.Strategy, nil},
	"resource.k8s.io/v1/resourceclaims":         {"ResourceClaim", claims, parts{"status": resourceclaim.NewStatusStrategy(claims)}},
	"resource.k8s.io/v1/resourceclaimtemplates": {"ResourceClaimTemplate", resourceclaimtemplate.NewStrategy(namespaces{}), nil},
	"resource.k8s.io/v1/resourceslices":         {"ResourceSlice", resourceslice.Strategy, nil},

	"resource.k8s.io/v1beta1/deviceclasses":          {"DeviceClass", deviceclass.Strategy, nil},
	"resource.k8s.io/v1beta1/resourceclaims":         {"ResourceClaim", claims, parts{"status": resourceclaim.NewStatusStrategy(claims)}},
	"resource.k8s.io/v1beta1/resourceclaimtemplates": {"ResourceClaimTemplate", resourceclaimtemplate.NewStrategy(namespaces{}), nil},
	"resource.k8s.io/v1beta1/resourceslices":         {"ResourceSlice", resourceslice.Strategy, nil},
	"resource.k8s.io/v1beta2/devicetaintrules":       {"DeviceTaintRule", devicetaintrule.Strategy, parts{"status": devicetaintrule.StatusStrategy}},

	"scheduling.k8s.io/v1/priorityclasses": {"PriorityClass", priorityclass.Strategy, nil},

	"storage.k8s.io/v1/csidrivers":              {"CSIDriver", csidriver.Strategy, nil},
	"storage.k8s.io/v1/csinodes":                {"CSINode", csinode.Strategy, nil},
	"storage.k8s.io/v1/csistoragecapacities":    {"CSIStorageCapacity", csistoragecapacity.Strategy, nil},
	"storage.k8s.io/v1/storageclasses":          {"StorageClass", storageclass.Strategy, nil},
	"storage.k8s.io/v1/volumeattachments":       {"VolumeAttachment", volumeattachment.Strategy, parts{"status": volumeattachment.StatusStrategy}},
	"storage.k8s.io/v1/volumeattributesclasses": {"VolumeAttributesClass", volumeattributesclass.Strategy, nil},
}

// Namespaces without labels, which is all that strategies ask of them.
type namespaces struct{ corev1.NamespaceInterface }

func (namespaces) Get(_ context.Context, name string, _ meta.GetOptions) (*core.Namespace, error) {
	return &core.Namespace{ObjectMeta: meta.ObjectMeta{Name: name}}, nil
}

// An authorizer that lets everybody do everything.
type everybody struct{}

func (everybody) Authorize(context.Context, authorizer.Attributes) (authorizer.Decision, string, error) {
	return authorizer.DecisionAllow, "", nil
}

func (everybody) ConditionsAwareAuthorize(context.Context, authorizer.Attributes) (authorizer.Decision, string, error) {
	return authorizer.DecisionAllow, "", nil
}

// A resolver of kinds that must be there and is never asked.
type nowhere struct{}

func (nowhere) Resolve(schema.GroupVersionKind) (schema.GroupVersionResource, error) {
	return schema.GroupVersionResource{}, nil
}
