package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/util/configtype"
)

// TestSpellings: a value means the same on the command line, in the API, in a bulk file and in the config file, or is refused by all.
func TestSpellings(t *testing.T) {
	f := apitest.New(t)
	socket, url := listen(t, f)
	file := filepath.Join(t.TempDir(), "bulk.jsonl")
	n := 0
	// Each function blocks a network for a time in its own way. It returns the reason if the block is refused.
	ways := map[string]func(reason, network, span string) string{
		"command line": func(reason, network, span string) string {
			return command(t, "--socket", socket, "block", "add", network, "--reason", reason, "--for", span)
		},
		"API": func(reason, network, span string) string {
			return refusal(t, http.MethodPost, url+"/v1/blocks", line(t, reason, network, span))
		},
		"bulk file": func(reason, network, span string) string {
			if err := os.WriteFile(file, line(t, reason, network, span), 0o600); err != nil {
				t.Fatal(err)
			}
			return command(t, "--socket", socket, "block", "bulk", file)
		},
	}
	for _, c := range []struct{ network, span, means, refused string }{
		{"192.0.2.7", "7d", "192.0.2.7/32 168h0m0s", ""},
		{"192.0.2.0/24", "1d12h", "192.0.2.0/24 36h0m0s", ""},
		{"192.0.2.0-192.0.2.255", "7D", "192.0.2.0/24 168h0m0s", ""},
		{"192.0.2.0 255.255.255.0", "48h", "192.0.2.0/24 48h0m0s", ""},
		{"192.0.2.0/255.255.255.128", "48h", "192.0.2.0/25 48h0m0s", ""},
		{"192.0.2.*", "48h", "192.0.2.0/24 48h0m0s", ""},
		{"2001:db8::/48", "48h", "2001:db8::/48 48h0m0s", ""},
		{"192.0.2.7", "1M", "", "minutes or months"},
		{"192.0.2.7", "a week", "192.0.2.7/32 168h0m0s", ""},
		{"192.0.2.7", "a month", "", "not a duration"},
		{"192.0.2.7/24", "48h", "", "192.0.2.0/24"},
		{"192.0.2.300", "48h", "", "IPv4 or IPv6 address"},
		{"192.0.2.9-192.0.2.1", "48h", "", "before it begins"},
	} {
		for way, block := range ways {
			n++
			reason := fmt.Sprint("r", n)
			refused := block(reason, c.network, c.span)
			means := ""
			for b := range f.View().Blocks("") {
				if b.Reason == reason {
					means = fmt.Sprint(b.Target.Prefix, " ", b.EndsAt.Sub(b.Since()).Round(time.Minute))
				}
			}
			if means != c.means || !strings.Contains(refused, c.refused) || c.refused == "" && refused != "" {
				t.Errorf("%s: %q for %q means %q, refused %q; want %q, refused %q", way, c.network, c.span, means, refused, c.means, c.refused)
			}
		}
		means, refused := inConfig(t, c.network, c.span)
		if means != c.means || !strings.Contains(refused, c.refused) {
			t.Errorf("config file: %q for %q means %q, refused %q; want %q, refused %q", c.network, c.span, means, refused, c.means, c.refused)
		}
	}
}

// TestARangeOfSeveralPrefixes: the config and the command line take it. A request of the API and a line of a bulk file are one block, so
// their refusal names the prefixes.
func TestARangeOfSeveralPrefixes(t *testing.T) {
	const network, prefixes = "192.0.2.10-192.0.2.19", "192.0.2.10/31 192.0.2.12/30 192.0.2.16/30"
	if means, refused := inConfig(t, network, "48h"); means != prefixes+" 48h0m0s" {
		t.Errorf("in the config it means %q, refused %q", means, refused)
	}
	f := apitest.New(t)
	socket, url := listen(t, f)
	for _, path := range []string{"/v1/blocks", "/v1/blocks/bulk"} {
		refused := refusal(t, http.MethodPost, url+path, line(t, "range", network, "48h"))
		if !strings.Contains(refused, strings.ReplaceAll(prefixes, " ", ", ")) {
			t.Errorf("%s: refused %q", path, refused)
		}
	}
	refused := command(t, "--socket", socket, "block", "add", network, "--reason", "range")
	var blocked []string
	for b := range f.View().Blocks("") {
		if b.Reason == "range" {
			blocked = append(blocked, b.Target.Prefix.String())
		}
	}
	if got := strings.Join(blocked, " "); got != prefixes {
		t.Errorf("on the command line it means %q, refused %q", got, refused)
	}
}

// TestEmptyRestrictionsAreRefused: a program sends an empty restriction if one of its variables is not set. Without its restriction, a
// token would work from anywhere, a policy would act on all VMs, and a customer would get messages about the VMs of others.
func TestEmptyRestrictionsAreRefused(t *testing.T) {
	_, url := listen(t, apitest.New(t))
	for _, c := range []struct{ method, path, body, want string }{
		{http.MethodPost, "tokens", `{"name":"t","scope":"viewer","from":[]}`, "body.from"},
		{http.MethodPost, "join-tokens", `{"node":""}`, "body.node"},
		{http.MethodPut, "policies/p", `{"vm":""}`, "body.vm"},
		{http.MethodPut, "policies/p", `{"account":""}`, "body.account"},
		{http.MethodPut, "notify/rules/r", `{"events":["incident"],"recipients":["ann"],"owners":[]}`, "body.owners"},
		{http.MethodPut, "notify/rules/r", `{"events":["incident"],"recipients":["ann"],"nodes":[]}`, "body.nodes"},
		{http.MethodPost, "blocks/bulk", `{"lift":{"target":{"prefix":"192.0.2.7"},"reason":"unpaid","actor":""}}`, "body.actor"},
	} {
		if got := refusal(t, c.method, url+"/v1/"+c.path, []byte(c.body)); !strings.HasPrefix(got, c.want+": is empty") {
			t.Errorf("%s %s %s: %q", c.method, c.path, c.body, got)
		}
	}
}

// refusal sends a request and returns why it, or its only element, is refused; "" if it is not.
func refusal(t *testing.T, method, url string, body []byte) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	var answer struct {
		Detail  string
		Problem struct{ Detail string }
	}
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil {
		t.Fatal(err)
	}
	return cmp.Or(answer.Detail, answer.Problem.Detail)
}

func line(t *testing.T, reason, network, span string) []byte {
	t.Helper()
	b, err := json.Marshal(map[string]any{"target": map[string]string{"prefix": network}, "reason": reason, "duration": span})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// command returns what a command says if it fails.
func command(t *testing.T, args ...string) string {
	t.Helper()
	var out, failed bytes.Buffer
	if run(t.Context(), args, &out, &failed) == cli.ExitOK {
		return ""
	}
	return out.String() + failed.String()
}

// inConfig reads a config file with the network as a protected prefix, and the time as the lifetime of certificates.
func inConfig(t *testing.T, network, span string) (means, refused string) {
	t.Helper()
	text := fmt.Sprintf("[node]\nid = \"n1\"\nguards = [%q]\n[cluster]\nlisten = \"10.0.0.1:7420\"\ngossip = \"10.0.0.1:7421\"\ncertificate_lifetime = %q\n", network, span)
	path := filepath.Join(t.TempDir(), "palisade.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := agent.LoadConfig(path, features()...)
	if err != nil {
		return "", err.Error()
	}
	prefixes := strings.Trim(fmt.Sprint(configtype.Prefixes(cfg.Node.Guards)), "[]")
	return fmt.Sprint(prefixes, " ", cfg.Cluster.CertificateLifetime), ""
}
