package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnvFilesAreReadAsByCompose(t *testing.T) {
	var cases []struct {
		Text      string
		Variables map[string]string
		Bad       int // line
	}
	data, err := os.ReadFile("testdata/env_files.json")
	if err := errors.Join(err, json.Unmarshal(data, &cases)); err != nil {
		t.Fatal(err)
	}
	read := func(content string, flags ...string) (map[string]string, error) {
		file := filepath.Join(t.TempDir(), ".env")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return (&runCmd{EnvFile: []string{file}, Env: flags}).environment()
	}
	for _, c := range cases {
		got, err := read(c.Text)
		namesLine := strings.Contains(fmt.Sprint(err), fmt.Sprintf("line %d:", c.Bad))
		if !maps.Equal(got, c.Variables) || namesLine != (c.Bad > 0) || strings.Contains(fmt.Sprint(err), "s3cret") {
			t.Errorf("%q: %q, %v", c.Text, got, err)
		}
	}
	t.Setenv("A", "shell")
	utf16 := "\xff\xfe" + strings.Join(strings.Split("A\nB=$A\nC=file", ""), "\x00") + "\x00"
	if got, err := read(utf16, "C=flag"); fmt.Sprint(got) != "map[A:shell B:shell C:flag]" {
		t.Errorf("%q, %v", got, err)
	}
}
