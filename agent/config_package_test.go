package agent

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/health"
	"github.com/palisade/palisade/feature/lists"
	"github.com/palisade/palisade/feature/move"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/feature/record"
	"github.com/palisade/palisade/feature/report"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/feature/spread"
	"github.com/palisade/palisade/feature/upstream"
)

// TestTheLastReleaseReadsTheConfigOfThePackage: a node that returns to the last release keeps its config file. So in the file of the
// Debian package, new keys must be commented out.
func TestTheLastReleaseReadsTheConfigOfThePackage(t *testing.T) {
	b, err := os.ReadFile("../deploy/debian/palisade.toml")
	if err != nil {
		t.Fatal(err)
	}
	known := []string{
		"[node]", "id", "[cluster]", "listen", "gossip", "[api]", "listen", "[inventory]", "driver", "[inventory.libvirt]", "socket",
		"[inventory.openvz]", "[inventory.proxmox]", "[inventory.exec]", "[inventory.static]", "[audit]", "[redirect]",
		"[lists]", "[log]", "[canary]",
	}
	var active []string
	for line := range strings.Lines(string(b)) {
		if name := strings.Fields(line); len(name) > 0 && !strings.HasPrefix(line, "#") {
			active = append(active, name[0])
		}
	}
	if !slices.Equal(active, known) {
		t.Errorf("not commented out are %q, want %q", active, known)
	}
}

// The config file of the Debian package has every key, and the values in its comments are valid.
func TestTheConfigOfThePackage(t *testing.T) {
	b, err := os.ReadFile("../deploy/debian/palisade.toml")
	if err != nil {
		t.Fatal(err)
	}
	text := regexp.MustCompile(`(?m)^# ([a-z_0-9]+ = |\[)`).ReplaceAllString(string(b), "$1")
	// Keys that an administrator has to fill in have an example.
	text = regexp.MustCompile(`(?m)^([a-z_]+ = )""  # for example (".+")$`).ReplaceAllString(text, "$1$2")
	text = strings.Replace(text, "\nid = \"\"", "\nid = \"n1\"", 1)
	cfg, err := parseConfig([]byte(text), apps.New(), health.New(), lists.New(), move.New(), notify.New(), record.New(), sense.New(),
		spread.New(), upstream.New(), customer.New(), report.New())
	if err != nil {
		t.Fatalf("with all commented-out keys active: %v", err)
	}
	text = regexp.MustCompile(` +=`).ReplaceAllString(string(resolveAliases([]byte(text)).text), " =")
	var walk func(v reflect.Value, path string)
	walk = func(v reflect.Value, path string) {
		switch {
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct && v.Len() > 0 && v.Index(0).NumField() > 0 &&
			v.Type().Elem().Field(0).Tag.Get("toml") != "":
			walk(v.Index(0), path)
			return
		case v.Kind() != reflect.Struct || v.NumField() == 0 || v.Type().Field(0).Tag.Get("toml") == "":
			if key := path[strings.LastIndex(path, ".")+1:]; v.IsZero() || !strings.Contains(text, "\n"+key+" = ") {
				t.Errorf("%s is not in the file, or zero there", path)
			}
			return
		}
		for i := range v.NumField() {
			if key := v.Type().Field(i).Tag.Get("toml"); key != "-" && key != "nftables" { // see olddata.go
				walk(v.Field(i), path+"."+key)
			}
		}
	}
	walk(reflect.ValueOf(cfg), "")
	if cfg.Inventory.Libvirt.Socket != "/run/libvirt/libvirt-sock-ro" {
		t.Errorf("libvirt's socket is %s, but the read-only socket is enough to list VMs", cfg.Inventory.Libvirt.Socket)
	}
}
