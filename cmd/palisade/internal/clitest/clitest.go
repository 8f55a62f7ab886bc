// Package clitest has helpers for the tests of commands.
package clitest

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// ServeSocket serves a handler on a Unix socket until the test ends, and returns the socket's path.
func ServeSocket(t *testing.T, h http.HandlerFunc) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewUnstartedServer(h)
	srv.Listener = l
	srv.Start()
	t.Cleanup(srv.Close)
	return socket
}

// ReadSaved returns a function that writes its argument to a file, and then calls read.
func ReadSaved(path string, read func() (string, error)) func(string) (string, error) {
	return func(content string) (string, error) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			return "", err
		}
		return read()
	}
}
