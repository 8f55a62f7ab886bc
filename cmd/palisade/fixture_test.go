package main

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/test/fixtures"
)

// TestFeaturesReadTheObjectsOfARelease: the state hash proves that the objects are unchanged, but not that features still understand them.
func TestFeaturesReadTheObjectsOfARelease(t *testing.T) {
	store, err := cluster.ReadOffline(filepath.Join(fixtures.Unpack(t, "0.3"), "data", "raft"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	view, f := store.State.View(), apitest.New(t)
	if links := feature.LinksOf(view); len(links) != 1 || links[0].VM != "vm102" || links[0].Home.Node != "node-1" {
		t.Errorf("the links are %+v", links)
	}
	for _, kind := range []string{"app", "app_release", "app_place", "app_host", "notify-recipient", "notify-rule", "policy"} {
		for o := range view.Objects(kind) {
			f.Apply(fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: o.Data})
		}
	}
	options := api.Options{Backend: f}
	for _, each := range features() {
		node := featuretest.Node(f, feature.Node{
			DataDir: t.TempDir(),
		})
		options.Routes = append(options.Routes, each.New(node).Routes...)
	}
	s, err := httpapi.New(options)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/v1/apps": `"backs":2`, "/v1/hosts": `"name":"ann-pc"`, "/v1/notify": `"channel":"chat"`, "/v1/policies": `"on":["mail"]`,
	} {
		req, res := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		if s.Handler().ServeHTTP(res, req); !strings.Contains(res.Body.String(), want) {
			t.Errorf("%s lacks %s: %s", path, want, res.Body)
		}
	}
}

// TestBootLoadsTheRestrictionsOfEveryRelease: a node may boot after its package was upgraded, before the new agent has saved anything.
func TestBootLoadsTheRestrictionsOfEveryRelease(t *testing.T) {
	const restricted, bystander = "52:54:00:5a:00:03", "52:54:00:5a:00:01" // guest3 and guest1 in test/fixtures/make.sh
	bootDirs := map[string]string{}                                        // by release
	for _, file := range fixtures.Glob(t, "data/boot/restriction-*") {
		bootDirs[filepath.Base(filepath.Join(file, "../../.."))] = filepath.Dir(file)
	}
	for release, dir := range bootDirs {
		t.Run(release, func(t *testing.T) {
			ns, data := testnet.NewNamespace(t), t.TempDir()
			if err := os.CopyFS(filepath.Join(data, "boot"), os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			ns.Run("palisade", "boot", "--config", writeNodeConfig(t, data))
			for table, terms := range map[string]string{
				"palisade_allvms":  "tcp dport 25 ",
				"palisade_traffic": "limit rate over 2500000 bytes/second",
				"palisade_gate":    "limit rate 100/second",
				"palisade_source":  restricted + " . 10.90.1.3",
			} {
				rules := ns.Run("nft", "list", "table", "bridge", table)
				if !strings.Contains(rules, terms) || !strings.Contains(rules, restricted) {
					t.Errorf("%s lacks %q for guest3:\n%s", table, terms, rules)
				}
				if strings.Contains(rules, bystander) || strings.Contains(rules, `"tap10`) {
					t.Errorf("%s names guest1, or an interface from before the boot:\n%s", table, rules)
				}
			}
			if slices.Contains([]string{"format-18", "0.11", "format-19", "format-20"}, release) {
				rules := ns.Run("nft", "list", "table", "bridge", "palisade_peers")
				if !strings.Contains(rules, "ip saddr 198.18.20.7") || !strings.Contains(rules, restricted) ||
					!strings.Contains(rules, "198.18.22.0") {
					t.Errorf("the filters are missing:\n%s", rules)
				}
			}
		})
	}
}
