package suite

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
)

var plainMap = tree{"metadata": tree{"name": "a"}, "data": tree{"k": "v"}}

func TestWebhookRequests(t *testing.T) {
	g := begin(t)
	g.check("a review names the request", func(c *Case) {
		h := c.serve(allow)
		c.register("validating", h.on("configmaps"))
		c.must("POST", c.maps()+"?fieldManager=me&dryRun=All", plainMap, "Impersonate-User: ada", "Impersonate-Group: system:masters")
		request := h.requests()[0]
		c.eq("object", at(request, "object", "kind"), "ConfigMap")
		delete(request, "uid")
		delete(request, "object")
		kind, resource := tree{"group": "", "version": "v1", "kind": "ConfigMap"}, tree{"group": "", "version": "v1", "resource": "configmaps"}
		c.eq("request", encoded(request), encoded(tree{
			"kind": kind, "requestKind": kind, "resource": resource, "requestResource": resource,
			"name": "a", "namespace": c.ns, "operation": "CREATE", "oldObject": nil, "dryRun": true,
			"userInfo": tree{"username": "ada", "groups": []string{"system:masters", "system:authenticated"}},
			"options":  tree{"kind": "CreateOptions", "apiVersion": "meta.k8s.io/v1", "dryRun": []string{"All"}, "fieldManager": "me"},
		}))
	})
	g.check("a name is generated between mutation and validation", func(c *Case) {
		h := c.serve(allow)
		c.register("mutating", h.on("configmaps"))
		c.register("validating", h.on("configmaps"))
		made := c.must("POST", c.maps(), tree{"metadata": tree{"generateName": "a-"}})
		asked := h.requests()
		c.eq("calls", len(asked), 2)
		for _, member := range []string{"name", "uid"} {
			c.eq("mutation", at(asked[0], "object", "metadata", member), nil)
			c.eq("validation", at(asked[1], "object", "metadata", member), made.at("metadata", member))
		}
		c.eq("name", asked[1]["name"], made.at("metadata", "name"))
	})
	g.check("a deletion has the old object and its options", func(c *Case) {
		h := c.serve(allow)
		c.put("a")
		c.register("validating", h.on("configmaps"))
		c.must("DELETE", c.maps("/a")+"?propagationPolicy=Background", nil)
		request := h.requests()[0]
		c.eq("objects", []any{request["object"], at(request, "oldObject", "metadata", "name")}, []any{nil, "a"})
		c.eq("options", request["options"], tree{"kind": "DeleteOptions", "apiVersion": "meta.k8s.io/v1", "propagationPolicy": "Background"})
	})
	g.check("an apply is a creation and then an update", func(c *Case) {
		h := c.serve(allow)
		c.register("mutating", h.on("configmaps"))
		for _, operation := range []string{"CREATE", "UPDATE"} {
			wish := tree{"apiVersion": "v1", "kind": "ConfigMap", "metadata": tree{"name": "a"}, "data": tree{"k": operation}}
			c.must("PATCH", c.maps("/a")+"?fieldManager=me", wish, applyPatch)
			asked := h.requests()
			c.eq("operation", asked[len(asked)-1]["operation"], operation)
		}
	})
	g.check("a namespace lies in itself", func(c *Case) {
		h := c.serve(allow)
		c.register("validating", h.on("namespaces"))
		c.must("PATCH", "/api/v1/namespaces/"+c.ns, tree{"metadata": tree{"labels": tree{"a": "b"}}}, mergePatch)
		c.eq("namespace", h.requests()[0]["namespace"], c.ns)
	})
	g.check("an eviction is shown as one and can be denied", func(c *Case) {
		h := c.serve(respond(tree{"status": tree{"code": 429}}))
		c.idle("p")
		c.register("validating", h.on("pods/eviction"))
		got := c.ask("POST", "/api/v1/namespaces/"+c.ns+"/pods/p/eviction", `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"p"}}`)
		c.eq("code", got.code, 429)
		request := h.requests()[0]
		c.eq("kind", request["kind"], tree{"group": "policy", "version": "v1", "kind": "Eviction"})
		c.eq("namespace", at(request, "object", "metadata", "namespace"), c.ns)
	})
	g.check("a selector of objects looks at the old one too", func(c *Case) {
		h := c.serve(allow)
		c.put("in", "watched", "yes")
		c.register("validating", h.on("configmaps", tree{"objectSelector": tree{"matchLabels": tree{"watched": "yes"}}}))
		c.put("out")
		c.must("PATCH", c.maps("/in"), tree{"metadata": tree{"labels": nil}}, mergePatch)
		asked := h.requests()
		c.eq("calls", []any{len(asked), asked[0]["name"]}, []any{1, "in"})
	})
	g.check("conditions choose the requests", func(c *Case) {
		h := c.serve(allow)
		c.register("validating", h.on("configmaps", tree{"matchConditions": []tree{{"name": "in", "expression": "request.name == 'in'"}}}))
		c.put("out")
		c.put("in")
		asked := h.requests()
		c.eq("calls", []any{len(asked), asked[0]["name"]}, []any{1, "in"})
	})
	g.check("another version is converted unless the match is exact", func(c *Case) {
		h, exact := c.serve(respond(adding("/spec/targetCPUUtilizationPercentage", 33))), c.serve(allow)
		rules := tree{"rules": rule("autoscaling", "v1", "horizontalpodautoscalers")}
		c.register("mutating", h.on("", rules), exact.on("", rules, tree{"matchPolicy": "Exact"}))
		made := c.must("POST", "/apis/autoscaling/v2/namespaces/"+c.ns+"/horizontalpodautoscalers", tree{
			"metadata": tree{"name": "a"},
			"spec":     tree{"maxReplicas": 2, "scaleTargetRef": tree{"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}},
		})
		c.eq("target", made.at("spec", "metrics", 0, "resource", "target", "averageUtilization"), 33.0)
		request := h.requests()[0]
		c.eq("versions", []any{at(request, "object", "apiVersion"), at(request, "requestKind", "version")}, []any{"autoscaling/v1", "v2"})
		c.eq("exact", len(exact.requests()), 0)
	})
	g.check("a service is asked for its own name", func(c *Case) {
		h := c.serve(allow)
		client := h.clientConfig()
		delete(client, "url")
		var port int
		fmt.Sscanf(h.server.URL, "https://127.0.0.1:%d", &port)
		client["service"] = tree{"namespace": c.ns, "name": "hook", "port": port, "path": "/x"}
		c.register("validating", h.on("configmaps", tree{"clientConfig": client}))
		c.failsCalling(fmt.Sprintf(`failed to call webhook: Post "https://hook.%s.svc:%d/x?timeout=10s": service "hook" not found`, c.ns, port))
		c.must("POST", "/api/v1/namespaces/"+c.ns+"/services", tree{"metadata": tree{"name": "hook"}, "spec": tree{"type": "ExternalName", "externalName": "localhost"}})
		c.until("the certificate is refused", func() bool {
			return strings.Contains(string(c.ask("POST", c.maps(), encoded(plainMap)).body), "tls: failed to verify certificate: x509: certificate")
		})
	})
}

func TestWebhookMutation(t *testing.T) {
	g := begin(t)
	g.check("webhooks run in order and again if they ask for it", func(c *Case) {
		appends := func(letter string) *hook {
			return c.serve(func(request tree) tree { return adding("/data/k", at(request, "object", "data", "k").(string)+letter) })
		}
		again := tree{"reinvocationPolicy": "IfNeeded"}
		c.register("mutating", appends("a").on("configmaps", again), appends("b").on("configmaps"), appends("c").on("configmaps", again))
		c.eq("order", c.must("POST", c.maps(), plainMap).at("data", "k"), "vabcac")
	})
	g.check("a sidecar gets defaults and the token", func(c *Case) {
		h := c.serve(respond(adding("/spec/containers/-", tree{"name": "side", "image": "side", "unknown": 1})))
		c.register("mutating", h.on("pods"))
		side := c.idle("p").Spec.Containers[1]
		c.eq("sidecar", []any{string(side.ImagePullPolicy), len(side.VolumeMounts)}, []any{"Always", 1})
	})
	g.check("what a webhook makes is validated", func(c *Case) {
		c.register("mutating", c.serve(respond(adding("/data/no key", ""))).on("configmaps"))
		c.eq("code", c.ask("POST", c.maps(), encoded(plainMap)).code, 422)
	})
	g.check("an object cannot be moved to another namespace", func(c *Case) {
		c.register("mutating", c.serve(respond(adding("/metadata/namespace", "kube-system"))).on("configmaps"))
		c.eq("code", c.ask("POST", c.maps(), encoded(plainMap)).code, 400)
	})
	g.check("a patch that does not apply is not ignored", func(c *Case) {
		c.register("mutating", c.serve(respond(adding("/no/such", 1))).on("configmaps", tree{"failurePolicy": "Ignore"}))
		c.eq("code", c.ask("POST", c.maps(), encoded(plainMap)).code, 500)
	})
	g.check("a scale is mutated as a scale", func(c *Case) {
		h := c.serve(respond(adding("/spec/replicas", 0)))
		path := "/api/v1/namespaces/" + c.ns + "/replicationcontrollers"
		template := tree{"metadata": tree{"labels": tree{"a": "b"}}, "spec": tree{"containers": []tree{{"name": "a", "image": "a"}}}}
		c.must("POST", path, tree{"metadata": tree{"name": "a"}, "spec": tree{"replicas": 0, "template": template}})
		c.register("mutating", h.on("replicationcontrollers/scale"))
		c.must("PATCH", path+"/a/scale", tree{"spec": tree{"replicas": 5}}, mergePatch)
		c.eq("replicas", c.must("GET", path+"/a", nil).at("spec", "replicas"), 0.0)
		c.eq("kind", at(h.requests()[0], "oldObject", "kind"), "Scale")
	})
	g.check("a patch is admitted again when the object has changed", func(c *Case) {
		c.put("a")
		var once sync.Once
		h := c.serve(func(request tree) tree {
			if at(request, "object", "data", "slow") != nil {
				once.Do(func() { c.ask("PATCH", c.maps("/a"), `{"data":{"fast":"1"}}`, mergePatch) })
			}
			return allow(request)
		})
		c.register("mutating", h.on("configmaps"))
		c.eq("kept", c.must("PATCH", c.maps("/a"), tree{"data": tree{"slow": "1"}}, mergePatch).at("data", "fast"), "1")
		c.eq("calls", len(h.requests()), 3)
	})
}

// failsCalling wants the creation of a configmap to fail at the first webhook.
func (c *Case) failsCalling(why string) {
	c.Helper()
	got := c.ask("POST", c.maps(), encoded(plainMap))
	c.eq("refusal", []any{got.code, got.at("message")}, []any{500, `Internal error occurred: failed calling webhook "a.example.com": ` + why})
}

func TestWebhookFailures(t *testing.T) {
	g := begin(t)
	g.check("a denial keeps code, reason, causes and warnings", func(c *Case) {
		details := tree{"causes": []any{tree{"field": "data", "message": "odd"}}}
		status := tree{"code": 418, "reason": "Teapot", "message": "no", "details": details}
		c.register("validating", c.serve(respond(tree{"status": status, "warnings": []string{"careful"}})).on("configmaps"))
		got := c.ask("POST", c.maps(), encoded(plainMap))
		c.eq("status", []any{got.code, got.at("reason"), got.at("details")}, []any{418, "Teapot", details})
		c.eq("message", got.at("message"), `admission webhook "a.example.com" denied the request: no`)
		c.eq("warning", got.header.Get("Warning"), `299 - "careful"`)
	})
	g.check("a denial without a status is a bad request", func(c *Case) {
		c.register("mutating", c.serve(respond(nil)).on("configmaps", tree{"failurePolicy": "Ignore"}))
		got := c.ask("POST", c.maps(), encoded(plainMap))
		c.eq("status", []any{got.code, got.at("message")}, []any{400, `admission webhook "a.example.com" denied the request without explanation`})
	})
	g.check("a validating webhook may not patch", func(c *Case) {
		c.register("validating", c.serve(respond(adding("/data/k", "x"))).on("configmaps"))
		c.failsCalling("received invalid webhook response: validating webhook may not return response.patch")
	})
	g.check("the old version of reviews needs no uid and no type of patch", func(c *Case) {
		response := adding("/data/k", "x")
		response["uid"], response["patchType"] = "", nil
		c.register("mutating", c.serve(respond(response)).on("configmaps", tree{"admissionReviewVersions": []string{"v9", "v1beta1"}}))
		c.eq("patched", c.must("POST", c.maps(), plainMap).at("data", "k"), "x")
	})
	g.check("an error page is quoted", func(c *Case) {
		h := &hook{server: c.listen(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "broken", 500) })}
		c.register("validating", h.on("configmaps"))
		c.failsCalling(`failed to call webhook: an error on the server ("broken") has prevented the request from succeeding`)
	})
	g.check("a webhook that hangs is given up", func(c *Case) {
		h := &hook{server: c.listen(func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		})}
		c.register("validating", h.on("configmaps", tree{"timeoutSeconds": 1}))
		c.failsCalling(`failed to call webhook: Post "` + h.server.URL + `/hook?timeout=1s": context deadline exceeded`)
	})
	g.check("an unknown authority is refused", func(c *Case) {
		h := c.serve(allow)
		c.register("validating", h.on("configmaps", tree{"clientConfig": tree{"url": h.server.URL + "/hook/"}}))
		c.failsCalling(`failed to call webhook: Post "` + h.server.URL + `/hook?timeout=10s": tls: failed to verify certificate: x509: certificate signed by unknown authority`)
	})
	g.check("a webhook that is down fails open or closed", func(c *Case) {
		h := c.serve(allow)
		h.server.Close()
		c.register("mutating", h.on("configmaps", tree{"failurePolicy": "Ignore"}))
		c.put("open")
		c.register("validating", h.on("configmaps"))
		c.failsCalling(fmt.Sprintf(`failed to call webhook: Post "%s/hook?timeout=10s": dial tcp %s: connect: connection refused`, h.server.URL, h.server.Listener.Addr()))
	})
}
