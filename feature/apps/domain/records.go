package domain

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/internal/util/dnsupdate"
	"github.com/palisade/palisade/internal/util/loop"
)

// Records writes TXT records. Their names end with a dot.
type Records interface {
	// Set adds a record, and waits for the zone's name servers to have it. If that takes too long, it may return earlier without an error.
	Set(ctx context.Context, name, value string) error
	// Remove deletes a record. It returns no error, because a record that stays does no harm.
	Remove(ctx context.Context, name, value string)
}

// Command is a program that writes records. Its arguments are "present" or "cleanup", the name and the value, as with the provider "exec"
// of lego.
type Command []string

const (
	commandTime = 5 * time.Minute
	removeTime  = 30 * time.Second // short, because an agent that stops waits for the removal
	outputTime  = time.Second      // how long programs that outlive the command can keep its output open
	maxOutput   = 300
)

// Set implements Records.
func (c Command) Set(ctx context.Context, name, value string) error {
	return c.run(ctx, "present", name, value)
}

// Remove implements Records.
func (c Command) Remove(ctx context.Context, name, value string) {
	ctx, cancel := context.WithTimeout(ctx, removeTime)
	defer cancel()
	_ = c.run(ctx, "cleanup", name, value)
}

func (c Command) run(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	program := exec.CommandContext(ctx, c[0], append(c[1:len(c):len(c)], args...)...)
	program.WaitDelay = outputTime
	out, err := program.CombinedOutput()
	if err != nil {
		out = bytes.TrimSpace(out)
		return fmt.Errorf("%s: %w: %s", c[0], err, out[max(0, len(out)-maxOutput):])
	}
	return nil
}

// Server is a name server that takes updates (RFC 2136).
type Server struct {
	Address string // host:port
	// KeyFile has the key, see dnsupdate.ReadKey. Empty: the server accepts updates from the address of this node.
	KeyFile string
}

const (
	recordTTL = 30 // seconds
	// propagationTime limits the wait until all name servers of the zone have a new record.
	propagationTime = 2 * time.Minute
)

// Set implements Records.
func (s *Server) Set(ctx context.Context, name, value string) error {
	zone, err := s.change(ctx, name, value, (*dns.Msg).Insert)
	if err == nil {
		s.await(ctx, zone, name, value)
	}
	return err
}

// Remove implements Records.
func (s *Server) Remove(ctx context.Context, name, value string) {
	ctx, cancel := context.WithTimeout(ctx, 2*dnsTimeout)
	defer cancel()
	_, _ = s.change(ctx, name, value, (*dns.Msg).Remove)
}

// change adds or removes a record, as apply says, and returns the zone of the name.
func (s *Server) change(ctx context.Context, name, value string, apply func(*dns.Msg, []dns.RR)) (string, error) {
	zone, err := s.zone(ctx, name)
	if err != nil {
		return "", err
	}
	m := new(dns.Msg)
	m.SetUpdate(zone)
	apply(m, []dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: recordTTL},
		Txt: []string{value}}})
	return zone, dnsupdate.Send(ctx, s.Address, s.KeyFile, m)
}

// zone returns the zone that a name is in.
func (s *Server) zone(ctx context.Context, name string) (string, error) {
	for i, end := 0, false; !end; i, end = dns.NextLabel(name, i) {
		m := new(dns.Msg)
		m.SetQuestion(name[i:], dns.TypeSOA)
		answer, err := exchange(ctx, &dns.Client{Net: "tcp"}, m, s.Address)
		if err != nil {
			return "", err
		}
		for _, rr := range append(answer.Answer, answer.Ns...) {
			if soa, ok := rr.(*dns.SOA); ok {
				return soa.Hdr.Name, nil
			}
		}
	}
	return "", errors.New("the name server " + s.Address + " does not have the zone of " + name)
}

// await waits until all name servers of a zone have a record, because the certificate authority may ask any of them. A name server that
// does not answer this node is left out.
func (s *Server) await(ctx context.Context, zone, name, value string) {
	ctx, cancel := context.WithTimeout(ctx, propagationTime)
	defer cancel()
	m := new(dns.Msg)
	m.SetQuestion(zone, dns.TypeNS)
	answer, err := exchange(ctx, &dns.Client{Net: "tcp"}, m, s.Address)
	if err != nil {
		return
	}
	for _, rr := range answer.Answer {
		ns, ok := rr.(*dns.NS)
		if !ok {
			continue
		}
		addresses, err := net.DefaultResolver.LookupHost(ctx, ns.Ns)
		if err != nil {
			continue
		}
		for !has(ctx, net.JoinHostPort(addresses[0], "53"), name, value) {
			if !loop.Sleep(ctx, time.Second) {
				return
			}
		}
	}
}

func has(ctx context.Context, server, name, value string) bool {
	m := new(dns.Msg)
	m.SetQuestion(name, dns.TypeTXT)
	answer, err := exchange(ctx, &dns.Client{}, m, server)
	if err != nil {
		return true // unknown; do not wait for a server that can't be asked
	}
	for _, rr := range answer.Answer {
		if t, ok := rr.(*dns.TXT); ok && len(t.Txt) == 1 && t.Txt[0] == value {
			return true
		}
	}
	return false
}
