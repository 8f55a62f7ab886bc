package files

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFieldsOfANewerBuildStay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "fleet.json")
	type about struct {
		Fleet string `json:"fleet"`
		Proof string `json:"proof,omitempty"`
	}
	for _, c := range []struct{ old, want string }{
		{`{"fleet":"a","proof":"old","later":{"x":[1,2]}}`, "{\n \"fleet\": \"b\",\n \"later\": {\n  \"x\": [\n   1,\n   2\n  ]\n }\n}"},
		{"", "{\n \"fleet\": \"b\"\n}"},
		{"null", "{\n \"fleet\": \"b\"\n}"},
		{"garbage", "{\n \"fleet\": \"b\"\n}"},
	} {
		if err := os.WriteFile(path, []byte(c.old), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := ReplaceJSON(path, &about{Fleet: "b"}); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != c.want {
			t.Errorf("%s became %s, %v", c.old, got, err)
		}
	}
}
