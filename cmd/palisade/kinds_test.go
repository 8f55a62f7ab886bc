package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/state/objects"
)

// storedKinds are the names of the kinds that releases have written. None may be renamed or dropped.
const storedKinds = `answer app app_certificate app_created app_domain app_ended app_host app_host_key app_link_key app_place app_quota
app_release app_task app_usage app_version app_volume app_web billing case-pages ceilings customer-fixed customer-key customer-revoked
customer-site customer-token download exception exceptions_for_sale home home_offer incident leaderless link move named-server network
node_trouble notify-gateway notify-message notify-pause notify-problems notify-progress notify-recipient notify-rule passive policy quota
recipe report-settings seen successor successor_follow sync sync-lines tenancy tenancy-progress traffic_counting upgrade upstream
upstream_limit billing-service app_file sync-debtors`

func TestEachKindIsDeclaredOnce(t *testing.T) {
	declared := map[string]bool{}
	for kind := range objects.Kinds() {
		if declared[kind.Name()] {
			t.Errorf("%s is declared twice", kind.Name())
		}
		declared[kind.Name()] = true
	}
	for name := range strings.FieldsSeq(storedKinds) {
		if !declared[name] {
			t.Errorf("%s is not declared", name)
		}
	}
}

// If a feature renamed a field, the readers of the shared type and the restore plan would silently see nothing.
func TestDeclarationsNameOnlyStoredFields(t *testing.T) {
	for kind := range objects.Kinds() {
		named := jsonFields(kind.Types[0], "")
		if r := kind.Restore; r != nil {
			named = slices.Concat(named, r.Rules.Compared, r.Rules.Ignored, r.Rules.FromBackup)
		}
		for _, full := range kind.Types[min(1, len(kind.Types)-1):] {
			stored := jsonFields(full, "")
			for _, name := range named {
				if !slices.Contains(stored, name) {
					t.Errorf("the declaration of %s has the field %s, which %v lacks", kind.Name(), name, full)
				}
			}
		}
	}
}

// jsonFields returns the paths of a type's fields, such as "steps.kind".
func jsonFields(t reflect.Type, prefix string) (paths []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			paths = append(append(paths, prefix+name), jsonFields(f.Type, prefix+name+".")...)
		}
	}
	return paths
}

func TestWhoMayReadAndWriteKinds(t *testing.T) {
	for kind := range objects.Kinds() {
		name := kind.Name()
		want := objects.Access{
			Private: name == "customer-notice" ||
				name == "incident" || name == "case-pages" || name == "neutron-connection" || name == "config-entry" ||
				name == "node-config" || name == "fleet-config" || strings.HasPrefix(name, "notify-"),
			BillingWrites: name == "quota" || name == "exception",
		}
		if kind.Access != want {
			t.Errorf("%s: %+v, want %+v", name, kind.Access, want)
		}
	}
}

// A misspelled name would let a kind be written while its feature can't check it.
func TestAKindOfAFeatureNamesThatFeature(t *testing.T) {
	names := map[string]bool{}
	for _, f := range features() {
		names[f.Name] = true
	}
	for kind := range objects.Kinds() {
		_, folder, _ := strings.Cut(kind.Types[0].PkgPath(), "palisade/feature/")
		ofOneFeature := folder != "" && !strings.HasPrefix(folder, "internal/") && !kind.Lifecycle.FollowsReinstall
		if ofOneFeature != names[kind.Feature] {
			t.Errorf("the kind %s, whose type is in %s, names the feature %q", kind.Name(), kind.Types[0].PkgPath(), kind.Feature)
		}
	}
}
