package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// program runs a program in a folder. If the program fails, so does the test.
func program(t *testing.T, dir string, argv ...string) {
	t.Helper()
	testenv.NeedDownloads(t)
	argv = testenv.Online(argv...)
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%.3000s", strings.Join(argv, " "), err, out)
	}
}

func copyFiles(t *testing.T, to string, files ...string) {
	t.Helper()
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(filepath.Join(to, filepath.Base(file)), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestSlowGeneratedGoClient: the client that oapi-codegen generates from the OpenAPI document compiles.
//
//test:long it downloads and builds a code generator
func TestSlowGeneratedGoClient(t *testing.T) {
	const module = "../../test/openapi"
	dir := t.TempDir()
	copyFiles(t, dir, module+"/go.mod", module+"/go.sum", module+"/runtime.go")
	program(t, module, "go", "tool", "oapi-codegen", "-generate", "types,client", "-package", "openapi",
		"-o", filepath.Join(dir, "client.go"), "../../docs/openapi.json")
	program(t, dir, "go", "build", "./...")
}

// TestReleaseGeneratedTypeScriptClients: the TypeScript that three generators make from the OpenAPI document compiles.
func TestReleaseGeneratedTypeScriptClients(t *testing.T) {
	dir := t.TempDir()
	copyFiles(t, dir, "../../test/openapi/package.json", "../../docs/openapi.json")
	program(t, dir, "npm", "install", "--no-audit", "--no-fund", "--no-package-lock", "--ignore-scripts")
	program(t, dir, "npx", "openapi-typescript", "openapi.json", "-o", "out/types.ts")
	program(t, dir, "npx", "openapi-ts", "-i", "openapi.json", "-o", "out/hey", "-c", "@hey-api/client-fetch")
	program(t, dir, "npx", "orval", "--input", "openapi.json", "--output", "out/orval.ts", "--client", "fetch")
	program(t, dir, "npx", "tsc", "--noEmit", "--strict", "--skipLibCheck",
		"--target", "es2022", "--module", "esnext", "--moduleResolution", "bundler", "--lib", "es2022,dom,dom.iterable", "out/types.ts",
		"out/hey/index.ts", "out/orval.ts")
}
