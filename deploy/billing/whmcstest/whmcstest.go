// Package whmcstest runs the hooks for WHMCS, as they are installed, in a stand-in for WHMCS. It needs PHP.
package whmcstest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/deploy/billing"
)

//go:embed whmcs.php
var standIn []byte

// WHMCS is one installation with a database of its own.
type WHMCS struct{ dir string }

// start stands for init.php of WHMCS, which commands include.
const start = `<?php $arguments = ['', __DIR__ . '/whmcs.db', __DIR__, '']; require __DIR__ . '/whmcs.php';`

// New installs WHMCS with the hooks in an empty folder. ca may be empty.
func New(dir string, servers []string, token, ca string) (*WHMCS, error) {
	if err := Install(dir, billing.Bundles()["whmcs"], servers, token, ca); err != nil {
		return nil, err
	}
	return &WHMCS{dir}, errors.Join(
		os.WriteFile(filepath.Join(dir, "whmcs.php"), standIn, 0o600), os.WriteFile(filepath.Join(dir, "init.php"), []byte(start), 0o600))
}

// Install unpacks a bundle in dir and sets the connection to the fleet in its config.php. The services of product 1 are VMs, whose names
// are in the field vmid.
func Install(dir string, b billing.Bundle, servers []string, token, ca string) error {
	all, err := b.Files()
	if err != nil {
		return err
	}
	urls := make([]string, len(servers))
	for i, s := range servers {
		urls[i] = strconv.Quote(s)
	}
	config := strings.NewReplacer(
		"['https://192.0.2.1:8440', 'https://192.0.2.2:8440']", "["+strings.Join(urls, ", ")+"]",
		"'token' => ''", "'token' => "+strconv.Quote(token),
		"__DIR__ . '/palisade-ca.pem'", strconv.Quote(ca),
		"'send_contacts' => true", "'send_contacts' => false", // the stand-in has no table of clients
		"'kind' => 'redirect'", "'kind' => 'drop'",
		"'event_timeout' => 5", "'event_timeout' => 15", // an election on a busy machine can take longer
		"'products' => []", "'products' => [1]", "'field' => ''", "'field' => 'vmid'", "'by' => ''", "'by' => 'name'",
	)
	for path, text := range all {
		if filepath.Base(path) == "config.sample.php" {
			path, text = filepath.Join(filepath.Dir(path), "config.php"), []byte(config.Replace(string(text)))
		}
		path = filepath.Join(dir, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// Configure overrides keys of config.php. settings are the elements of a PHP array, such as 'by' => 'id'.
func (w *WHMCS) Configure(settings string) error {
	path := filepath.Join(w.dir, "includes/palisade/config.php")
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(strings.Replace(string(text), "return [", "return ["+settings+"] + [", 1)), 0o600)
}

// Check runs check.php, and returns what it prints. It is an error if the check finds something wrong.
func (w *WHMCS) Check(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "php", filepath.Join(w.dir, "includes/palisade/check.php")).CombinedOutput()
	return string(out), err
}

// Run does what WHMCS does when a service is to be created, suspended, unsuspended or terminated, or when its cron job runs. It returns
// what the hooks wrote into the activity log. With the action "status" it returns the status of a service instead.
func (w *WHMCS) Run(ctx context.Context, action string, service ...string) (log string, err error) {
	program, database := filepath.Join(w.dir, "whmcs.php"), filepath.Join(w.dir, "whmcs.db")
	cmd := exec.CommandContext(ctx, "php", append([]string{"-d", "display_errors=stderr", program, database, w.dir, action}, service...)...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil || said.Len() > 0 {
		return string(out), fmt.Errorf("WHMCS: %s %v: %w %s%s", action, service, err, out, said.String())
	}
	return string(out), nil
}
