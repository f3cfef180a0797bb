package suite

import (
	"encoding/json"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
)

// gadgets is a custom resource whose spec.size of v1, the storage version, is spec.length in v2.
type gadgets struct {
	*Case
	definition string
	// spoil changes what the webhook has converted.
	spoil atomic.Pointer[func(object tree)]
}

func gadgetVersions(storage string) []tree {
	version := func(name, field string) tree {
		spec := tree{"type": "object", "properties": tree{field: tree{"type": "integer"}, "color": tree{"type": "string"}}}
		return tree{
			"name": name, "served": true, "storage": name == storage,
			"schema":                   tree{"openAPIV3Schema": tree{"type": "object", "properties": tree{"spec": spec}}},
			"selectableFields":         []tree{{"jsonPath": ".spec." + field}},
			"additionalPrinterColumns": []tree{{"name": field, "type": "integer", "jsonPath": ".spec." + field}},
		}
	}
	return []tree{version("v1", "size"), version("v2", "length")}
}

func (c *Case) gadgets() *gadgets {
	g := &gadgets{Case: c}
	webhook := tree{"clientConfig": c.serve(g.convert).clientConfig(), "conversionReviewVersions": []string{"v1"}}
	g.definition = c.install("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", tree{
		"metadata": tree{"name": "gadgets." + g.group()},
		"spec": tree{
			"group": g.group(), "scope": "Namespaced", "names": tree{"plural": "gadgets", "kind": "Gadget"},
			"versions": gadgetVersions("v1"), "conversion": tree{"strategy": "Webhook", "webhook": webhook},
		},
	})
	c.until("gadgets are served", func() bool { return c.ask("GET", g.path("v2"), "").code == 200 })
	return g
}

func (g *gadgets) convert(request tree) tree {
	from, to := "length", "size"
	if strings.HasSuffix(request["desiredAPIVersion"].(string), "v2") {
		from, to = to, from
	}
	for _, item := range request["objects"].([]any) {
		object := item.(tree)
		object["apiVersion"] = request["desiredAPIVersion"]
		if value := at(object, "spec", from); value != nil {
			object["spec"].(tree)[to] = value
			delete(object["spec"].(tree), from)
		}
		if spoil := g.spoil.Load(); spoil != nil {
			(*spoil)(object)
		}
	}
	return tree{"result": tree{"status": "Success"}, "convertedObjects": request["objects"]}
}

func (g *gadgets) group() string { return g.ns + ".example.com" }

func (g *gadgets) path(version string) string {
	return "/apis/" + g.group() + "/" + version + "/namespaces/" + g.ns + "/gadgets"
}

func (g *gadgets) object(version, name string, spec tree) tree {
	return tree{"apiVersion": g.group() + "/" + version, "kind": "Gadget", "metadata": tree{"name": name}, "spec": spec}
}

func (g *gadgets) create(version, name string, spec tree) answer {
	g.Helper()
	return g.must("POST", g.path(version), g.object(version, name, spec))
}

func (g *gadgets) apply(version, manager string, spec tree) answer {
	return g.ask("PATCH", g.path(version)+"/a?fieldManager="+manager, encoded(g.object(version, "a", spec)), applyPatch)
}

func TestConversion(t *testing.T) {
	all := begin(t)
	check := func(name string, body func(g *gadgets)) { all.check(name, func(c *Case) { body(c.gadgets()) }) }
	check("an object is written in one version and read in another", func(g *gadgets) {
		g.eq("created", g.create("v2", "a", tree{"length": 1}).at("spec"), tree{"length": 1.0})
		g.eq("read", g.must("GET", g.path("v1")+"/a", nil).at("spec"), tree{"size": 1.0})
		g.must("PATCH", g.path("v1")+"/a", tree{"spec": tree{"size": 2}}, mergePatch)
		g.eq("patched", g.must("GET", g.path("v2")+"/a", nil).at("spec"), tree{"length": 2.0})
		g.must("DELETE", g.path("v2"), nil)
		g.eq("deleted", g.ask("GET", g.path("v1")+"/a", "").code, 404)
	})
	check("lists select and print converted objects", func(g *gadgets) {
		g.create("v1", "a", tree{"size": 1})
		g.create("v1", "b", tree{"size": 2})
		path := g.path("v2") + "?fieldSelector=spec.length=2"
		g.eq("selected", g.must("GET", path, nil).at("items", 0, "spec"), tree{"length": 2.0})
		g.eq("cells", g.must("GET", path, nil, "Accept: application/json;as=Table;v=v1;g=meta.k8s.io").at("rows", 0, "cells"), []any{"b", 2.0})
		g.must("GET", path, nil, "Accept: application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io")
	})
	check("a watch selects converted objects", func(g *gadgets) {
		since := g.create("v1", "a", tree{"size": 1}).at("metadata", "resourceVersion").(string)
		watch := g.open(web, "GET", g.path("v2")+"?watch=1&fieldSelector=spec.length=2&resourceVersion="+since, "")
		defer watch.Body.Close()
		events := json.NewDecoder(watch.Body)
		for index, want := range []string{"ADDED", "DELETED"} {
			g.must("PATCH", g.path("v1")+"/a", tree{"spec": tree{"size": 2 + index}}, mergePatch)
			var event tree
			g.ok(events.Decode(&event))
			g.eq("event", []any{event["type"], at(event, "object", "spec")}, []any{want, tree{"length": 2.0}})
		}
	})
	check("managers conflict across versions", func(g *gadgets) {
		g.eq("created", g.apply("v1", "one", tree{"size": 1, "color": "red"}).code, 201)
		g.eq("conflict", g.apply("v2", "two", tree{"length": 2}).at("message"), `Apply failed with 1 conflict: conflict with "one": .spec.size`)
		g.eq("shared", g.apply("v2", "two", tree{"length": 1}).code, 200)
		g.eq("given up", g.apply("v2", "one", tree{}).at("spec"), tree{"length": 1.0})
	})
	check("an update that changes nothing migrates to the storage version", func(g *gadgets) {
		before := g.create("v1", "a", tree{"size": 1}).at("metadata", "resourceVersion")
		touch := func() any {
			return g.ask("PATCH", g.path("v2")+"/a", "{}", mergePatch).at("metadata", "resourceVersion")
		}
		g.eq("untouched", touch(), before)
		g.must("PATCH", g.definition, tree{"spec": tree{"versions": gadgetVersions("v2")}}, mergePatch)
		g.until("it is written", func() bool { now := touch(); return now != nil && now != before })
		g.spoil.Store(pointer(func(object tree) { clear(object) }))
		g.eq("read without the webhook", g.must("GET", g.path("v2")+"/a", nil).at("spec"), tree{"length": 1.0})
	})
	check("of metadata a webhook changes labels and annotations only", func(g *gadgets) {
		g.create("v1", "a", tree{"size": 1})
		g.spoil.Store(pointer(func(object tree) {
			maps.Copy(object["metadata"].(tree), tree{"labels": tree{"a": "b"}, "finalizers": []string{"a/b"}})
		}))
		got := g.must("GET", g.path("v2")+"/a", nil)
		g.eq("metadata", []any{got.at("metadata", "labels"), got.at("metadata", "finalizers")}, []any{tree{"a": "b"}, nil})
	})
	check("another object is not believed and nothing is written", func(g *gadgets) {
		g.spoil.Store(pointer(func(object tree) { object["metadata"].(tree)["name"] = "b" }))
		got := g.ask("POST", g.path("v2"), encoded(g.object("v2", "a", tree{"length": 1})))
		text := "conversion webhook for " + g.group() + "/v2, Kind=Gadget returned invalid object: must have the same name: a != b"
		g.eq("refusal", []any{got.code, got.at("message")}, []any{500, text})
		g.eq("stored", g.must("GET", g.path("v1"), nil).at("items"), []any{})
	})
	check("an admission webhook gets the version that it asks for", func(g *gadgets) {
		h := g.serve(respond(adding("/spec/length", 7)))
		g.register("mutating", h.on("", tree{"rules": rule(g.group(), "v2", "gadgets")}))
		g.eq("mutated", g.create("v1", "a", tree{"size": 1}).at("spec"), tree{"size": 7.0})
		g.eq("seen", at(h.requests()[0], "object", "spec", "length"), 1.0)
	})
}
