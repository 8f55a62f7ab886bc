package cli

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

func TestUntrustedServerNamesTheFlag(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.NotFoundHandler())
	srv.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	srv.StartTLS()
	defer srv.Close()
	api, err := client.New(client.Options{URL: srv.URL, Token: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = api.AddBlock(context.Background(), client.BlockRequest{Target: client.Target{VM: "web"}}, client.Write{})
	for _, form := range []string{"text", "json"} {
		var stderr bytes.Buffer
		g := Globals{Output: form}
		if code := g.Fail(&stderr, err); code != ExitUnavailable {
			t.Errorf("%s: exit code %d, want %d", form, code, ExitUnavailable)
		}
		if text := stderr.String(); !strings.Contains(text, "nothing was sent") || !strings.Contains(text, "--ca FILE") ||
			strings.Contains(text, "unknown, try") {
			t.Errorf("%s: %s", form, text)
		}
	}
}

func TestErrorsAdviseRootWhereItHelps(t *testing.T) {
	denied := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.EACCES)}
	absent := &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ENOENT)}
	for _, c := range []struct {
		err  error
		uid  int
		root bool
	}{
		{&client.ConnectError{Err: denied}, 1000, true}, {&client.ConnectError{Err: denied}, 0, false},
		{&client.ConnectError{Err: absent}, 1000, false},
		{&fs.PathError{Op: "open", Path: "palisade.toml", Err: syscall.EACCES}, 1000, true},
		{&fs.PathError{Op: "open", Path: "x", Err: syscall.ENOENT}, 1000, false},
	} {
		if text := advice(c.err, c.uid); strings.Contains(text, "as root") != c.root {
			t.Errorf("user %d, %v: %q", c.uid, c.err, text)
		}
	}
}

func TestOnlyCommandsWithAKeyAdviseOne(t *testing.T) {
	for _, c := range []struct {
		key    string
		names  TypedNames
		advise bool
	}{{"k1", TypedNames{"key": "--key"}, true}, {"k1", nil, false}, {"", TypedNames{"key": "--key"}, false}} {
		text := message(&client.UnknownError{Key: c.key, Err: io.ErrUnexpectedEOF}, c.names)
		if strings.Contains(text, "key") != c.advise || !strings.Contains(text, "outcome unknown") {
			t.Errorf("%+v: %s", c, text)
		}
	}
}
