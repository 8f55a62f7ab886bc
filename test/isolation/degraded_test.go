package isolation

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// wantRefusal makes one attempt, unlike the client, which repeats a request after a 503.
func (b *bed) wantRefusal(path, want string) {
	b.t.Helper()
	if err := b.Call(b.t.Context(), node, http.MethodGet, path, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
		b.t.Errorf("GET %s: %v, want %q", path, err, want)
	}
}

// wantRestrictionLifted checks that the block of closeMailPort is in the kernel, and that it can be lifted.
func (b *bed) wantRestrictionLifted(id string) {
	b.t.Helper()
	inKernel := func() bool { return strings.Contains(b.Ruleset(b.t, node), "palisade_allvms") }
	before := inKernel()
	b.Lift(b.t, node, id)
	if after := inKernel(); !before || after {
		b.t.Errorf("the restriction is in the kernel: %v before it is lifted, %v afterwards", before, after)
	}
}

func TestSlowOnlyCrashesLeadToSafeMode(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	mail := b.closeMailPort()
	for _, signal := range []syscall.Signal{syscall.SIGABRT, syscall.SIGABRT, syscall.SIGKILL, syscall.SIGQUIT} {
		b.restart(signal)
		b.must(b.Call(t.Context(), node, http.MethodGet, "/v1/recipes", nil, nil))
	}
	b.restart(syscall.SIGABRT)
	b.awaitProblem("safe_mode", "SIGABRT")
	b.wantRefusal("/v1/recipes", "the feature recipes is off in safe mode on node-1")
	b.blockAndUnblock()
	b.wantRestrictionLifted(mail)

	b.restart(syscall.SIGTERM)
	b.must(b.Call(t.Context(), node, http.MethodGet, "/v1/recipes", nil, nil))
}

func TestSlowAnAgentRunsWithoutItsOptionalParts(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	mail := b.closeMailPort()
	config := filepath.Join(b.Nodes()[0].Dir, "agent.toml")
	original, err := os.ReadFile(config)
	b.must(err)
	changed := strings.Replace(string(original), "[node]\n", "[node]\ndisabled_features = ['allvms', 'recipes']\n", 1) + `
[apps]
listen = "` + customersAddress + `"
[customer]
listen = "` + customersAddress + `"
[api.oidc]
issuer = "https://127.0.0.1:1"
client_id = "palisade"
client_secret_file = "` + config + `.missing"
redirect_url = "https://127.0.0.1/v1/login/oidc/callback"
scopes = {noc = "operator"}
`
	b.must(os.WriteFile(config, []byte(changed), 0o600))
	if _, err := b.Exec(t.Context(), node, b.Binary(node), "agent", "--check", "--config", config); err == nil {
		t.Error("agent --check accepts the config")
	}
	b.restart(syscall.SIGTERM)
	b.awaitProblem("start_incomplete", "customer.listen does not work")
	b.awaitProblem("start_incomplete", "api.oidc.client_secret_file")
	b.awaitProblem("feature_disabled", "recipes")
	b.wantRefusal("/v1/login/oidc", "the identity provider can't be asked now")
	b.wantRefusal("/v1/recipes", "the feature recipes is turned off by node.disabled_features on node-1")
	b.blockAndUnblock()
	b.wantRestrictionLifted(mail)
}
