package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/state/objects"
)

// TestEverySettingOfAVMFollowsIt finds the routes that write something about one VM. What they store must follow the VM through a
// reinstallation. It does if the kind of its objects is declared so. Other routes need a line here.
func TestEverySettingOfAVMFollowsIt(t *testing.T) {
	others := map[string]string{
		"put-vm":         "feature/successor transfers each field",
		"add-guard":      "feature/successor transfers the protection",
		"preview-policy": "stores nothing",
		"move-vm":        "starts one migration, which is no setting",
		"set-vm-home":    "a home belongs to a NIC, and a reinstalled VM may be in another segment",
	}
	for route, kind := range map[string]string{
		"put-policy": "policy", "put-ceilings": "ceilings", "add-exception": "exception", "allow-mac": "allowed_macs",
	} {
		if k, declared := objects.Lookup(kind); declared && k.Lifecycle.FollowsReinstall {
			others[route] = "its kind follows"
		}
	}
	for _, route := range writesAboutAVM(t) {
		if others[route] == "" {
			t.Errorf("%s stores something about a VM: let it follow a reinstallation, or say in this test why it must not", route)
		}
	}
}

// writesAboutAVM returns the ids of the operations with PUT or POST that have a VM in their path, or a field "vm" in their body.
func writesAboutAVM(t *testing.T) (ids []string) {
	t.Helper()
	type schema struct {
		Ref        string `json:"$ref"`
		Properties map[string]any
	}
	var doc struct {
		Paths map[string]map[string]struct {
			OperationID string
			RequestBody struct {
				Content map[string]struct{ Schema schema }
			}
		}
		Components struct{ Schemas map[string]schema }
	}
	text, err := os.ReadFile("../../docs/openapi.json")
	if err == nil {
		err = json.Unmarshal(text, &doc)
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, methods := range doc.Paths {
		for method, op := range methods {
			body := doc.Components.Schemas[strings.TrimPrefix(op.RequestBody.Content["application/json"].Schema.Ref, "#/components/schemas/")]
			if (method == "put" || method == "post") && (strings.HasPrefix(path, "/v1/vms/") || body.Properties["vm"] != nil) {
				ids = append(ids, op.OperationID)
			}
		}
	}
	return ids
}
