package test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/billing"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/test/fixtures"
)

// TestDataOfEveryRelease opens the data directories that nodes with earlier builds have written (see fixtures/make.sh). The log must lead
// to exactly the same state, the audit must be complete and match the state, and the ruleset for the next boot must be readable.
//
//test:smoke it needs no fleet
func TestDataOfEveryRelease(t *testing.T) {
	for _, file := range fixtures.Glob(t, "want.json") {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			var want struct {
				Index uint64 `json:"index"`
				Hash  string `json:"state_hash"`
			}
			readFixtureJSON(t, file, &want)
			store, data := openFixtureData(t, filepath.Dir(file))
			view := store.View()
			if view.Index() != want.Index || view.Hash() != want.Hash {
				t.Errorf("the state is %s at %d, the release had %s at %d", view.Hash(), view.Index(), want.Hash, want.Index)
			}
			if view.CountActive() == 0 || view.CountVMs() == 0 || view.CountLists() == 0 {
				t.Error("the state lacks active blocks, VMs or lists")
			}

			disk, err := audit.Open(audit.Options{Dir: filepath.Join(data, "audit"), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			sum, err := disk.Verify(t.Context())
			if err := errors.Join(err, disk.Close()); err != nil {
				t.Errorf("the audit: %v", err)
			}
			if head := view.AuditHead(); disk.Head() != head || sum.Records == 0 {
				t.Errorf("the audit ends with %+v (%+v), the state has %+v", disk.Head(), sum, head)
			}

			blocks, err := boot.ReadBlocks(filepath.Join(data, "boot"))
			if err != nil || blocks.Damaged != nil || blocks.Unknown != 0 || len(blocks.Elements) == 0 || blocks.Index != want.Index {
				t.Errorf("the ruleset at index %d with %d elements: %v, %v", blocks.Index, len(blocks.Elements), err, blocks.Damaged)
			}
			if lists, err := boot.ReadLists(filepath.Join(data, "boot"), nil); err != nil || lists.Damaged != nil || lists.Lists.Empty() {
				t.Errorf("the lists: %v", err)
			}
		})
	}
}

// TestAnswersOfEveryRelease serves the data directory and the backup of a release through this build's API, and expects the answers that
// the release gave. The state hash can't show that features still understand their objects and files.
//
//test:upgrade it opens the data of earlier releases
func TestAnswersOfEveryRelease(t *testing.T) {
	for _, file := range fixtures.Glob(t, "want-answers.json") {
		dir := filepath.Dir(file)
		want := releaseAnswers{fixture: filepath.Base(dir)}
		readFixtureJSON(t, file, &want)
		t.Run(filepath.Base(dir)+"/data", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(want.Time)) // periods of quotas end, and reports expire
				store, data := openFixtureData(t, dir)
				api := serveFixture(t, store, data)
				want.compare(t, api, replicatedFields())
				want.compare(t, api, want.fieldsInFiles())
				want.compareRetained(t, api)
				job := jsonField(want.Answers["/v1/apps/wiki"], "volume.last.job")
				archive := api.get(t, fmt.Sprint("/v1/apps/wiki/volume/saved/", job))
				if _, err := os.Stat(fmt.Sprintf("%s/data/apps/images/%x", dir, sha256.Sum256(archive))); err != nil {
					t.Errorf("the saved volume differs from the release's: %v", err)
				}
			})
		})
		t.Run(filepath.Base(dir)+"/backup", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(want.Time))
				content, data := restoreFixtureBackup(t, dir)
				api := serveFixture(t, content.Store, data)
				want.compare(t, api, replicatedFields())
				if content.Files != nil {
					durable := want.fieldsInFiles()
					delete(durable, "/v1/apps/mailer/logs")
					want.compare(t, api, durable)
					want.compareRetained(t, api)
				}
			})
		})
	}
}

// TestExceptionsOfRelease06BecomeExemptions finishes the upgrade of a data directory that has every earlier form.
//
//test:smoke it needs no fleet
func TestExceptionsOfRelease06BecomeExemptions(t *testing.T) {
	store, _ := openFixtureData(t, fixtures.Unpack(t, "0.6"))
	before := store.View()
	finish, err := fsmtest.Marshal(fsm.Command{Time: before.Time(), Op: fsm.FinishUpgrade{Format: fsm.Format}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.ApplyBatch([]fsm.Entry{{Index: before.Index() + 1, Data: finish}}); err != nil {
		t.Fatal(err)
	}
	after := store.View()
	if !slices.Equal(slices.Collect(before.Blocks("")), slices.Collect(after.Blocks(""))) {
		t.Error("a block has changed")
	}
	if diff := cmp.Diff(before.Exceptions(), after.Exceptions()); diff != "" || after.LastObjectChange(fsm.ObjectException).Count() > 0 {
		t.Errorf("the exceptions from blocks on all VMs are still objects, or differ:\n%s", diff)
	}
	var subjects []string
	for e := range after.Exemptions() {
		subjects = append(subjects, e.Subject.String())
	}
	for _, want := range []string{
		"vm101", "account acct-5", "198.18.12.25", // block except
		"198.18.7.7", "192.0.2.130", "vm214", // unblock --only
		"198.18.8.8", "198.18.8.9", "vm212", "account acct-7", // unblock --for
		"vm211", // do_not_block_until
	} {
		if !slices.Contains(subjects, want) {
			t.Errorf("%s has no exemption; these have: %q", want, subjects)
		}
	}
}

// releaseAnswers is what the API of a release answered while its fixture was made.
type releaseAnswers struct {
	Time    time.Time      `json:"time"`
	Answers map[string]any `json:"answers"` // by path
	// Originals has the SHA-256 of each report's original, by path. Fixtures before 0.5 have none.
	Originals map[string]string `json:"originals"`
	fixture   string
}

// replicatedFields returns, by path, the fields of answers that come from the replicated state.
func replicatedFields() map[string][]string {
	ofQuota := []string{"id", "terms", "period.start", "period.end", "period.allowed"}
	return map[string][]string{
		"/v1/blocks": {
			"items.id", "items.target", "items.target.all_vms", "items.kind", "items.state", "items.reason", "items.direction", "items.ports",
			"items.rate", "items.public_only", "items.public_note",
		},
		"/v1/exceptions":            {"items"},
		"/v1/incidents":             {"items", "items.case"},
		"/v1/quotas/vm:vm101":       ofQuota,
		"/v1/quotas/account:acct-1": ofQuota,
		"/v1/apps/mailer": {
			"account", "worker", "command", "tasks", "links.name", "links.vm", "links.address", "links.ports", "links.from",
		},
		"/v1/apps/wiki": {
			"account", "image", "limits", "variables", "sticky", "volume.path", "volume.size", "volume.last", "places.id", "places.host",
		},
	}
}

// fieldsInFiles returns, by path, the fields of answers that come from the node's own files.
func (a releaseAnswers) fieldsInFiles() map[string][]string {
	sums := []string{"period.bytes_in", "period.bytes_out", "period.used", "period.incomplete"}
	fields := map[string][]string{
		"/v1/quotas/vm:vm101": sums, "/v1/quotas/account:acct-1": sums, "/v1/traffic-usage": {"items.bytes_in", "items.bytes_out"},
		"/v1/reports": {"items"}, "/v1/apps/mailer/logs": {"items"},
	}
	if a.Originals != nil { // the VM's first period may have ended, and compareRetained checks its gaps
		fields["/v1/quotas/vm:vm101"] = sums[:len(sums)-1]
	}
	for path := range a.Answers {
		if strings.HasPrefix(path, "/v1/reports/") {
			fields[path] = []string{"text"}
		}
	}
	return fields
}

// compareRetained checks the data that fixtures have from 0.5 on: past periods, retained volumes, and the originals of reports.
func (a releaseAnswers) compareRetained(t *testing.T, api fixtureAPI) {
	t.Helper()
	if a.Originals == nil {
		return
	}
	ofPeriods := []string{"items.allowed", "items.incomplete", "items.bytes_in", "items.bytes_out"}
	if a.fixture != "0.5" { // it showed the periods before a change of the terms as if the new terms had always applied
		ofPeriods = append(ofPeriods, "items.start", "items.end")
	}
	a.compare(t, api, map[string][]string{"/v1/quotas/vm:vm101/periods": ofPeriods, "/v1/app-volumes": {"items"}})
	a.compareInvoices(t, api)
	a.compareExemptionsAndGoneVMs(t, api)
	for path, want := range a.Originals {
		if got := fmt.Sprintf("%x", sha256.Sum256(api.get(t, path))); got != want {
			t.Errorf("%s has the SHA-256 %s, the release had %s", path, got, want)
		}
	}
}

// compareExemptionsAndGoneVMs checks the data that fixtures have from 0.6 on, which also includes statements.
func (a releaseAnswers) compareExemptionsAndGoneVMs(t *testing.T, api fixtureAPI) {
	t.Helper()
	if a.Answers["/v1/traffic-statements"] == nil {
		return
	}
	fields := map[string][]string{
		"/v1/traffic-statements": {"items"}, "/v1/guards": {"items"}, "/v1/policies": {"items"},
		"/v1/accounts": {"items.do_not_block_until"}, "/v1/vms": {"items.do_not_block_until"},
		"/v1/blocks?state=all": {
			"items.id", "items.state", "items.starts_at", "items.paused", "items.grace_until", "items.exceptions", "items.target_gone",
		},
	}
	if a.Answers["/v1/exemptions"] != nil {
		// Not the blocks that each applies to: releases up to 0.10 also named lists that lack the address. The exceptions above cover them.
		fields["/v1/exemptions"] = []string{
			"items.id", "items.source", "items.subject", "items.vm_name", "items.from", "items.what", "items.policy", "items.kinds",
			"items.ends_at", "items.actor", "items.note", "items.created_at", "items.revision",
		}
	}
	if a.Answers["/v1/billing/services"] != nil { // from 0.7 on
		fields["/v1/billing/services"] = []string{"items"}
		fields["/v1/vms?archived=true"] = []string{"items.id", "items.original_id", "items.owner", "items.archived_at"}
		fields["/v1/blocks?state=all&reason=attack"] = []string{"items.target", "items.state", "items.ends_at", "items.lifted_at"}
	}
	if a.Answers["/v1/apps/store"] != nil { // from format 15 on
		fields["/v1/apps/store"] = []string{"args", "volume_folders", "volume.daily_copy", "volume.copied", "volume.last_copy_job"}
		fields["/v1/apps/mailer"] = []string{"links.worker"}
	}
	if jsonField(a.Answers["/v1/apps/wiki"], "files") != nil { // from format 17 on
		fields["/v1/apps/wiki"] = []string{"files"}
	}
	for path := range a.Answers {
		if gone, ok := strings.CutPrefix(path, "/v1/vms/"); ok {
			fields[path] = []string{"state", "gone_at", "owner", "declared", "source_guard"}
			fields["/v1/quotas/vm:"+gone] = []string{"terms"}
		}
	}
	a.compare(t, api, fields)
}

// compareInvoices checks that the invoices have each period in which the release has counted traffic for a quota.
func (a releaseAnswers) compareInvoices(t *testing.T, api fixtureAPI) {
	t.Helper()
	var billed []string
	for month := a.Time.Month() - 2; month <= a.Time.Month()+1; month++ {
		var invoice struct {
			Items []struct {
				VM, End                string
				Used, Allowance, Added float64
			}
		}
		path := "/v1/traffic-invoice?month=" + time.Date(a.Time.Year(), month, 1, 0, 0, 0, 0, time.UTC).Format("2006-01")
		if err := json.Unmarshal(api.get(t, path), &invoice); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		for _, l := range invoice.Items {
			billed = append(billed, fmt.Sprintln(l.VM, l.End, l.Used, l.Allowance+l.Added))
		}
	}
	for _, p := range jsonField(a.Answers["/v1/quotas/vm:vm101/periods"], "items").([]any) {
		want := fmt.Sprintln("vm101", jsonField(p, "end"), jsonField(p, "used"), jsonField(p, "allowed"))
		if jsonField(p, "used") != nil && !slices.Contains(billed, want) {
			t.Errorf("the invoices have %q, but not %q", billed, want)
		}
	}
}

// compare checks that fields have the values that the release gave them. Objects may have gained keys.
func (a releaseAnswers) compare(t *testing.T, api fixtureAPI, fields map[string][]string) {
	t.Helper()
	ignoreNewKeys := cmp.FilterPath(func(p cmp.Path) bool {
		_, inObject := p.Last().(cmp.MapIndex)
		ofRelease, _ := p.Last().Values()
		return inObject && !ofRelease.IsValid()
	}, cmp.Ignore())
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		var got any
		if err := json.Unmarshal(api.get(t, path), &got); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		for _, field := range fields[path] {
			want := jsonField(a.Answers[path], field)
			if want == nil {
				t.Errorf("%s: the release's answer has no value for %s, so the test shows nothing", path, field)
			}
			if diff := cmp.Diff(want, jsonField(got, field), ignoreNewKeys); diff != "" {
				t.Errorf("%s: %s (-release +this build):\n%s", path, field, diff)
			}
		}
	}
}

// jsonField returns a field such as "period.used" of decoded JSON, or nil if it is missing, 0 or an empty array. For an array, it returns
// the values of the elements that have the field.
func jsonField(value any, field string) any {
	switch v := value.(type) {
	case map[string]any:
		if key, rest, _ := strings.Cut(field, "."); key != "" {
			return jsonField(v[key], rest)
		}
	case []any:
		var values []any
		for _, element := range v {
			if found := jsonField(element, field); found != nil {
				values = append(values, found)
			}
		}
		if len(values) == 0 {
			return nil
		}
		return values
	case float64:
		if v == 0 {
			return nil
		}
	}
	return value
}

func readFixtureJSON(t *testing.T, file string, out any) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, out)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// openFixtureData copies the data directory of a fixture, and returns its state and the path of the copy.
func openFixtureData(t *testing.T, dir string) (*fsm.Store, string) {
	t.Helper()
	data := t.TempDir()
	if err := os.CopyFS(data, os.DirFS(filepath.Join(dir, "data"))); err != nil {
		t.Fatal(err)
	}
	offline, err := cluster.ReadOffline(filepath.Join(data, "raft"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return offline.State, data
}

const fixturePassphrase = "palisade test fixture"

// restoreFixtureBackup returns the backup of a fixture, and a new data directory with its files.
func restoreFixtureBackup(t *testing.T, dir string) (*backup.Content, string) {
	t.Helper()
	file, err := os.Open(filepath.Join(dir, "fleet.age"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	key, err := backup.FromPassphrase([]byte(fixturePassphrase))
	if err != nil {
		t.Fatal(err)
	}
	var archive bytes.Buffer
	data := t.TempDir()
	content, err := backup.Read(file, key, &archive)
	if err = errors.Join(err, filestore.Import(data, &archive)); err != nil {
		t.Fatal(err)
	}
	return content, data
}

// fixtureFleet has the state of a fixture, and scripted members.
type fixtureFleet struct {
	*apitest.Fleet
	store *fsm.Store
}

func (f fixtureFleet) View() *fsm.View                           { return f.store.View() }
func (f fixtureFleet) Watch(from uint64) *fsm.Watcher            { return f.store.Watch(from) }
func (f fixtureFleet) ReadIndex(context.Context) (uint64, error) { return f.View().Index(), nil }

func (f fixtureFleet) Propose(_ context.Context, c fsm.Command) (res fsm.Result, err error) {
	f.Set(func() { // the store takes one writer at a time
		c.Time, c.Format = time.Now(), f.View().Writes()
		var entry []byte
		var results []fsm.Result
		if entry, err = fsmtest.Marshal(c); err == nil {
			results, err = f.store.ApplyBatch([]fsm.Entry{{Index: f.View().Index() + 1, Data: entry}})
		}
		if err == nil {
			res = results[0]
		}
	})
	return res, err
}

const fixtureToken = "fixture-secret-0123456789"

type fixtureAPI struct{ handler http.Handler }

// serveFixture returns the API of node-1 with a state and a data directory. The other nodes have no files. It adds a token to the state.
func serveFixture(t *testing.T, store *fsm.Store, data string) fixtureAPI {
	t.Helper()
	addToken := fsm.Batch{Ops: []fsm.Op{
		fsm.CreateToken{Name: "test", Scope: fsm.ScopeAdmin, Hash: sha256.Sum256([]byte(fixtureToken))}, fsm.TouchToken{Name: "test"},
	}}
	entry, err := fsmtest.Marshal(fsm.Command{Actor: "unix:0", Time: time.Now(), Format: store.View().Writes(), Op: addToken})
	if err == nil {
		_, err = store.ApplyBatch([]fsm.Entry{{Index: store.View().Index() + 1, Data: entry}})
	}
	if err != nil {
		t.Fatal(err)
	}
	f := fixtureFleet{Fleet: apitest.New(t, "node-1", "node-2", "node-3"), store: store}
	delete(f.Peers, "n1")
	f.Standing.Node, f.Standing.Leader = "node-1", "node-1"
	options := api.Options{Backend: f}
	for id, dir := range map[string]string{"node-1": data, "node-2": t.TempDir(), "node-3": t.TempDir()} {
		f.Peers[id].Answers = map[string]fsm.Answerer{}
		for _, each := range []feature.Feature{allvms.New(), response.New(), apps.New(), billing.New(), quota.New(), report.New(), sense.New()} {
			parts := each.New(featuretest.Node(f, feature.Node{ID: id, DataDir: dir}))
			maps.Copy(f.Peers[id].Answers, parts.Answers)
			if id == "node-1" {
				options.Routes = append(options.Routes, parts.Routes...)
			}
		}
	}
	server, err := httpapi.New(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // in virtual time: lets the requests for receipts time out
	return fixtureAPI{server.Handler()}
}

func (a fixtureAPI) get(t *testing.T, path string) []byte {
	t.Helper()
	req, res := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil), httptest.NewRecorder()
	req.Header.Set("Authorization", "Bearer "+fixtureToken)
	a.handler.ServeHTTP(res, req)
	if res.Code != http.StatusOK {
		t.Fatalf("%s: %d %s", path, res.Code, res.Body)
	}
	return res.Body.Bytes()
}
