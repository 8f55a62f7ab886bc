package debian

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
)

// parsesReports checks that the agent can start a parser's process, which refuses to work if it has a capability.
func (m *machine) parsesReports() {
	m.t.Helper()
	m.write("/root/mail", "From: a@example.net\nSubject: "+rand.Text()+"\n\nSource IP: 192.0.2.1\n")
	m.eventually("a report is parsed", func() error {
		out, err := m.Try("palisade", "report", "add", "/root/mail", "-o", "json")
		return errors.Join(err, wants(out, `"address": "192.0.2.1"`))
	})
}

// parsers checks the agent's child processes under the restrictions of the unit.
func (m *machine) parsers() {
	m.t.Helper()
	pid := m.property("palisade.service", "MainPID")
	m.parsesReports()
	m.write("/root/mail", "From: a@example.net\nContent-Type: multipart/mixed; boundary=b\n\n--b\n"+
		strings.Repeat("a:\n", 3_000_000)+"\nx\n--b--\n")
	m.must("palisade", "report", "add", "/root/mail")
	report := m.must("sh", "-c", "palisade report show $(sha256sum /root/mail | cut -c 1-16)")

	m.write("/root/manifest.json", `[{"Config":"config.json"}]`)
	m.write("/root/config.json", `{"config":{"Cmd":["true"]}}`)
	m.must("tar", "-C", "/root", "-czf", "/root/image.tar.gz", "manifest.json", "config.json")
	image := must(m.t, "curl", "-sS", "--noproxy", "*", "--unix-socket", fmt.Sprintf("/proc/%d/root/run/palisade/palisade.sock", m.PID),
		"-H", "Content-Type: application/x-tar", "--data-binary", "@"+m.Root+"/root/image.tar.gz", "http://localhost/v1/app-images")

	if err := errors.Join(wants(report, "MiB of memory"), wants(report, "a@example.net"), wants(image, `"digest":"sha256:`),
		wants(m.property("palisade.service", "MainPID"), pid), wants(m.property("palisade.service", "OOMPolicy"), "continue")); err != nil {
		m.t.Error(err)
	}
}
