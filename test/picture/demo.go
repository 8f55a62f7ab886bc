package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/deploy/fleet"
)

// sampleVMs is the number of VMs to which the demo's sample data gives an account and visitors.
const sampleVMs = 6

// demo is a fleet from palisade demo up --sample --apps.
type demo struct{ *fleet.Fleet }

// serveChat accepts notifications on the demo's outside host, as a chat server does, until the listener is closed.
func (d demo) serveChat(ctx context.Context) (listener net.Listener, err error) {
	outside := strings.TrimSuffix(d.Nodes()[0].Netns, "1") + "0"
	err = fleet.Inside(outside, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(d.OutsideAddresses()[0].String(), "8065"))
		return err
	})
	if err != nil {
		return nil, err
	}
	accept := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }
	go func() { _ = http.Serve(listener, http.HandlerFunc(accept)) }()
	return listener, nil
}

// setUp completes the checklist of a new fleet, and gives all VMs an account and visitors. It returns a new password of the user demo.
func (d demo) setUp(ctx context.Context, chat net.Addr) (password string, err error) {
	password = rand.Text()
	dir := d.Nodes()[0].Dir // it is removed with the demo
	passwordFile, chatFile := filepath.Join(dir, "password"), filepath.Join(dir, "chat")
	for file, text := range map[string]string{passwordFile: password, chatFile: "http://" + chat.String() + "/hooks/" + rand.Text()} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	backupKey, err := d.Palisade(ctx, "backup", "keygen", filepath.Join(dir, "backup.key"))
	if err != nil {
		return "", err
	}
	commands := [][]string{
		{"user", "passwd", "demo", "--password-file", passwordFile},
		{"backup", "schedule", "--recipient", strings.TrimSpace(backupKey), "--folder", filepath.Join(dir, "backups")},
		{"protected", "add", "192.0.2.0/24", "--note", "office"},
		{"network", "set", "10.90.1.0/24", "ours"},
		{"app", "scale", "hello", "--app-hosts", "3"},
		{"notify", "recipients", "set", "noc", "--chat-file", chatFile},
		{"notify", "rules", "set", "alerts", "--events", "incident,problem", "--to", "noc"},
		{"notify", "rules", "set", "blocks", "--events", "block_set", "--by", "user,unix", "--to", "noc"},
	}
	accounts := []string{"book-shop", "web-agency", "law-office", "travel-site", "school"}
	visit := []string{d.Binary(d.Nodes()[0].Name), "demo", "visit"}
	for i, g := range d.Guests()[sampleVMs:] {
		commands = append(commands, []string{"vm", "set", g.Name, "--owner", accounts[i%len(accounts)]})
		visit = append(visit, g.Addresses[0])
	}
	commands = append(commands, []string{"block", "add", "guest14", "--reason", "unpaid", "--note", "second reminder sent", "--wait"})
	if err := d.runAll(ctx, commands); err != nil {
		return "", err
	}
	visitors, err := d.Command(ctx, fleet.Outside, visit...)
	if err != nil {
		return "", err
	}
	return password, visitors.Start()
}

// work does what staff would do during a shift, so that the timeline has something to tell. Last, it accepts the response to an incident.
func (d demo) work(ctx context.Context, incident string) error {
	if _, err := d.Migrate(ctx, "guest9", d.Nodes()[2].Name); err != nil {
		return err
	}
	return d.runAll(ctx, [][]string{
		{"unblock", "guest14", "--reason", "unpaid", "--note", "paid by card"},
		{"block", "add", "203.0.113.7", "--reason", "attack", "--note", "guesses SSH passwords"},
		{"quota", "set", "guest12", "2TB", "--then", "10mbit"},
		{"response", "accept", incident},
	})
}

func (d demo) runAll(ctx context.Context, commands [][]string) error {
	for _, command := range commands {
		if _, err := d.Palisade(ctx, command...); err != nil {
			return err
		}
	}
	return nil
}

// spamIncident returns the id of the sample's incident.
func (d demo) spamIncident(ctx context.Context) (string, error) {
	var incidents struct{ Items []struct{ ID, Kind string } }
	if err := d.Call(ctx, d.Nodes()[0].Name, http.MethodGet, "/v1/incidents", nil, &incidents); err != nil {
		return "", err
	}
	for _, incident := range incidents.Items {
		if incident.Kind == "mail" {
			return incident.ID, nil
		}
	}
	return "", errors.New("the demo has detected no spam; start it as root, with --sample")
}

// customerPage returns the signed URL of an account's page.
func (d demo) customerPage(ctx context.Context, account string) (string, error) {
	var link struct{ URL string }
	err := d.Call(ctx, d.Nodes()[0].Name, http.MethodPost, "/v1/accounts/"+account+"/links", nil, &link)
	return link.URL, err
}
