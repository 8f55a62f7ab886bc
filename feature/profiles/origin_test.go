package profiles

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/recovery"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// play runs steps such as "import a", which imports the address a@example.net for the account 42.
func (f *fixture) play(steps string) {
	f.t.Helper()
	for step := range strings.SplitSeq(steps, ", ") {
		verb, local, _ := strings.Cut(step, " ")
		address := map[string]string{"": "", "invalid": "invalid"}[local]
		if len(local) == 1 {
			address = local + "@example.net"
		}
		item := fmt.Sprintf(`{"account":"42","email":%q}`, address)
		switch verb {
		case "0.9": // an import or an edit, as that release has stored both
			data := fmt.Sprintf(`{"account":"42","email":%q,"set_by_staff":["email"],"changed":["email"]}`, address)
			f.Apply(fsm.PutObject{Kind: fsm.ObjectProfile, ID: shared.ProfileID("42"), Data: data})
		case "import":
			f.call("staff POST "+profilesPath, `{"import":true,"items":[`+item+`]}`, `"changed"`)
		case "edit":
			f.set("staff", item, `"changed"`)
		case "bulk":
			f.set("staff", item+`,{"account":"43"}`, `"changed"`)
		case "billing":
			f.set("shop", item, `"changed"`)
		case "billing-name":
			f.set("shop", `{"account":"42","name":"Shop"}`, `"changed"`)
		case "end":
			f.report("shop", "42", "ended")
		case "theft":
			f.call("staff POST "+erasePath, `{"sent_by":"token:shop"}`, `"erased"`)
		case "release":
			f.call("staff POST "+frozenPath, `{"all":true}`, `"resolved"`)
		case "keep":
			f.call("staff POST "+frozenPath, `{"accounts":["42"],"keep":true}`, `"resolved":1`)
		default:
			f.t.Fatalf("unknown step %q", step)
		}
	}
}

func newBilledFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.report("shop", "42", "active")
	return f
}

func TestOnlyAnEditOverridesBilling(t *testing.T) {
	for steps, want := range map[string]string{
		"import a, billing b":                     "b",
		"import a, billing a, billing b":          "b",
		"import a, import b":                      "b",
		"import a, import":                        "a",
		"import a, billing-name, billing":         "a",
		"import a, billing invalid":               "",
		"import a, billing a, billing":            "",
		"import a, billing-name, theft":           "a",
		"import a, billing b, theft":              "",
		"import a, edit a, billing b":             "a",
		"billing a, import b":                     "a",
		"billing a, end, import b":                "b",
		"billing-name, import b":                  "b",
		"billing a, edit a, billing b":            "b",
		"edit a, billing b":                       "a",
		"edit a, import b":                        "a",
		"edit a, import a, release, billing b":    "a",
		"edit a, bulk a, release, billing b":      "a",
		"edit a, edit, billing b":                 "b",
		"bulk a, billing b":                       "a",
		"0.9 a, billing a":                        "a",
		"0.9 a, billing":                          "a",
		"0.9 a, billing invalid":                  "a, named",
		"0.9 a, billing a, billing b":             "a, named",
		"0.9 a, billing b, billing a":             "a",
		"0.9 a, import b":                         "b",
		"0.9 a, import a, billing b":              "b",
		"0.9 a, billing b, release":               "a",
		"0.9 a, billing b, release, billing b":    "b",
		"0.9 a, billing b, keep, billing c":       "a",
		"0.9 a, keep, release, billing b":         "a",
		"0.9 a, billing b, edit a, billing b":     "a",
		"0.9 a, billing b, billing-name, release": "a",
	} {
		f := newBilledFixture(t)
		f.play(steps)
		got := strings.TrimSuffix(shared.ProfileOf(f.View(), "42").Email, "@example.net")
		if describeOutdated(f.View()) != "" {
			got += ", named"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", steps, got, want)
		}
	}
}

func TestAnImportSaysWhatItHasNotDone(t *testing.T) {
	f := newBilledFixture(t)
	f.play("0.9 a")
	f.RunVM("web", "web", "n1")
	f.Apply(fsm.DeclareVM{ID: "web", Owner: "42"})
	f.set("staff", `{"account":"42","name":"Shop"}`, `{"changed":1,"problems":[]}`)
	f.call("staff POST "+profilesPath, `{"import":true,"items":[{"account":"42","name":"B"},{"account":"7","name":"C"}]}`,
		`{"changed":1,"problems":[],"kept":["42"],"without_vm":["7"]}`)
	f.play("billing b")
	f.call("staff POST "+profilesPath, `{"import":true,"items":[{"account":"42","name":"Shop"}]}`, `{"changed":0,"problems":[]}`)
	f.call("staff GET /v1/accounts/7/profile", "", `"imported":["name"]`)
	f.call("staff GET "+frozenPath, "", `[{"account":"42","fields":["email"],"differs":["email"],"email":"a@example.net"}]`)
	f.call("staff POST "+frozenPath, `{"accounts":["42","8"]}`, "nothing was changed")
	f.call("staff POST "+frozenPath, `{"accounts":["42"],"all":true}`, "either")
	f.call("staff POST "+frozenPath, `{}`, "either")
	f.call("staff GET "+frozenPath, "", `"account":"42"`)
}

func TestARestoreDoesNotFreezeSilently(t *testing.T) {
	f := newBilledFixture(t)
	f.play("0.9 a")
	backup := f.View()
	f.play("release")
	if losses := fmt.Sprint(recovery.Losses(f.View(), backup)); !strings.Contains(losses, "contact data") {
		t.Errorf("the losses are %s, want the release among them", losses)
	}
}

func TestStatusNamesFrozenAccountsWhileTheyDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newBilledFixture(t)
		node := featuretest.Node(f.Fleet, feature.Node{ID: "n1"})
		loop, problem := checkFrozen(&node)
		ctx, resign := context.WithCancel(t.Context())
		go func() { _ = loop.Run(ctx) }()
		want := func(named bool) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := problem.Look(time.Now()); strings.HasSuffix(got, ": 42") != named {
				t.Errorf("the problem is %q, want the account named: %t", got, named)
			}
		}
		f.play("0.9 a, billing b")
		want(true)
		index := f.View().Index()
		f.play("billing b")
		if f.View().Index() != index {
			t.Error("an unchanged sync has written to the log")
		}
		f.play("billing a")
		want(false)
		f.play("billing b")
		want(true)
		resign()
		want(false)
	})
}
