package main

import (
	"context"
	"io"
	"log/slog"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/recovery"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/test/reminder"
)

func TestContributingShowsTheExampleFeature(t *testing.T) {
	read := func(name string) string {
		data, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for _, name := range []string{"test/reminder/kinds.go", "test/reminder/reminder.go"} {
		if _, code, _ := strings.Cut(read(name), "\n)\n\n"); !strings.Contains(read("CONTRIBUTING.md"), "```go\n"+code+"```") {
			t.Errorf("CONTRIBUTING.md must show %s as it is after its imports", name)
		}
	}
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestTheExampleFeatureWorks(t *testing.T) {
	fleet, example, logged := apitest.New(t), reminder.New(), make(logLines, 10)
	fleet.RunVM("vm-1", "web", "n1")
	parts := example.New(featuretest.Node(fleet, feature.Node{Log: slog.New(slog.NewTextHandler(logged, nil))}))
	go func() { _ = parts.Leading[0].Run(t.Context()) }()
	api, err := httpapi.New(api.Options{Backend: fleet, Routes: parts.Routes})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(api.Handler())
	defer server.Close()
	token := t.TempDir() + "/token"
	if err := os.WriteFile(token, []byte(apitest.Tokens()["root"]), 0o600); err != nil {
		t.Fatal(err)
	}
	remind := func(text, in string) {
		t.Helper()
		var c rootCmd
		c.Stdout, c.Stderr = io.Discard, io.Discard
		if err := c.addCommands([]feature.Feature{example}); err != nil {
			t.Fatal(err)
		}
		parser, err := newParser(&c, c.Stdout, c.Stderr)
		if err != nil {
			t.Fatal(err)
		}
		command, err := parser.Parse([]string{"--server", server.URL, "--token-file", token, "vm", "remind", "web", text, "--in", in})
		if err != nil {
			t.Fatal(err)
		}
		command.BindTo(t.Context(), (*context.Context)(nil))
		command.BindTo(&c.Globals, (*console.Terminal)(nil))
		if err := command.Run(); err != nil {
			t.Fatal(err)
		}
	}

	backup := fleet.View()
	remind("later", "24h")
	if losses := recovery.Losses(fleet.View(), backup); len(losses) != 1 || !strings.HasPrefix(losses[0].What, "the reminder about VM vm-1") {
		t.Errorf("a restore would lose %q", losses)
	}
	if settings := objects.SettingsOf(fleet.View(), "vm-1"); len(settings) != 1 {
		t.Errorf("%d objects would follow a reinstallation", len(settings))
	}
	remind("soon", "1s")
	if line := wait.Receive(t, "the reminder", logged); !strings.Contains(line, "vm=vm-1 text=soon") {
		t.Errorf("the log has %s", line)
	}
	wait.Until(t, "the reminder is deleted", func() bool { return len(objects.SettingsOf(fleet.View(), "vm-1")) == 0 })
}
