package suite

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
)

type tree = map[string]any

const (
	mergePatch = "Content-Type: application/merge-patch+json"
	applyPatch = "Content-Type: application/apply-patch+yaml"
)

func encoded(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// hook is a webhook on loopback that keeps the requests that it gets.
type hook struct {
	server *httptest.Server
	lock   sync.Mutex
	asked  []tree
}

// serve starts a webhook. respond makes the response to a review's request; the uid is filled in unless it is there.
func (c *Case) serve(respond func(request tree) tree) *hook {
	h := &hook{}
	h.server = c.listen(func(w http.ResponseWriter, r *http.Request) {
		var review tree
		if json.NewDecoder(r.Body).Decode(&review) != nil {
			return
		}
		request := review["request"].(tree)
		h.lock.Lock()
		h.asked = append(h.asked, request)
		h.lock.Unlock()
		response := tree{"uid": request["uid"]}
		maps.Copy(response, respond(request))
		io.WriteString(w, encoded(tree{"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}))
	})
	return h
}

func (c *Case) listen(handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewUnstartedServer(handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	c.Cleanup(server.Close)
	return server
}

// requests are those since the last call.
func (h *hook) requests() []tree {
	h.lock.Lock()
	defer h.lock.Unlock()
	asked := h.asked
	h.asked = nil
	return asked
}

func (h *hook) clientConfig() tree {
	bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.server.Certificate().Raw})
	return tree{"url": h.server.URL + "/hook", "caBundle": bundle}
}

// must sends a request that has to succeed.
func (c *Case) must(method, path string, body any, headers ...string) answer {
	c.Helper()
	text := ""
	if body != nil {
		text = encoded(body)
	}
	got := c.ask(method, path, text, headers...)
	if got.code >= 300 {
		c.Fatalf("%s %s: %d %s", method, path, got.code, got.body)
	}
	return got
}

// install creates an object of the cluster, and deletes it when the case ends.
func (c *Case) install(collection string, object tree) string {
	c.Helper()
	path := collection + "/" + c.must("POST", collection, object).at("metadata", "name").(string)
	c.Cleanup(func() {
		request, _ := http.NewRequest("DELETE", config.Host+path, nil)
		if response, err := web.Do(request); err == nil {
			response.Body.Close()
		}
	})
	return path
}

// on is a webhook for all writes to a resource of the core group; settings replace what it says.
func (h *hook) on(resource string, settings ...tree) tree {
	webhook := tree{"clientConfig": h.clientConfig(), "rules": rule("", "v1", resource)}
	for _, more := range settings {
		maps.Copy(webhook, more)
	}
	return webhook
}

func rule(group, version, resource string) []tree {
	return []tree{{
		"operations": []string{"*"}, "apiGroups": []string{group}, "apiVersions": []string{version}, "resources": []string{resource},
	}}
}

// register puts webhooks of a phase in force for the case's namespace, as a.example.com, b.example.com and so on.
func (c *Case) register(phase string, webhooks ...tree) {
	c.Helper()
	// What the controllers put into a new namespace is not for the webhooks to see.
	c.until("the root certificate", func() bool { return c.ask("GET", c.maps("/kube-root-ca.crt"), "").code == 200 })
	c.account()
	probe := c.serve(allow)
	var all []tree
	for index, webhook := range append(webhooks, probe.on("secrets")) {
		whole := tree{
			"name": string(rune('a'+index)) + ".example.com", "sideEffects": "None", "admissionReviewVersions": []string{"v1"},
			"namespaceSelector": tree{"matchLabels": tree{"kubernetes.io/metadata.name": c.ns}},
		}
		maps.Copy(whole, webhook)
		all = append(all, whole)
	}
	c.install("/apis/admissionregistration.k8s.io/v1/"+phase+"webhookconfigurations", tree{"metadata": tree{"name": c.ns}, "webhooks": all})
	c.until("the webhooks are in force", func() bool {
		c.ask("POST", "/api/v1/namespaces/"+c.ns+"/secrets?dryRun=All", `{"metadata":{"name":"probe"}}`)
		return len(probe.requests()) > 0
	})
}

func allow(tree) tree { return tree{"allowed": true} }

func respond(response tree) func(tree) tree { return func(tree) tree { return response } }

// adding is a response that puts a value at a path.
func adding(path string, value any) tree {
	patch := encoded([]tree{{"op": "add", "path": path, "value": value}})
	return tree{"allowed": true, "patchType": "JSONPatch", "patch": []byte(patch)}
}
