// Package dependency names the outside servers that a node needs, so that feeds can spare them and problems can name a block on them.
package dependency

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Server is a server that an admin has configured. Customers' servers never count, or a customer could keep any address out of feeds.
type Server struct {
	Role string // as in "a resolver"; every viewer can read it
	Host string // a name, an address or a CIDR
}

// At returns the server at a URL, at a host:port, or at a host. Its Host is empty if the address is empty or a path.
func At(role, address string) Server {
	if strings.Contains(address, "/") {
		u, err := url.Parse(address)
		if err != nil {
			return Server{}
		}
		address = u.Hostname()
	} else if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return Server{Role: role, Host: address}
}

// Part is a part of the agent that needs servers. It is the topic of a question, because features can't call each other.
type Part string

// The parts that need servers.
const (
	Agent    Part = "servers_of_agent"
	Notify   Part = "servers_of_notify"
	Record   Part = "servers_of_record"
	Upstream Part = "servers_of_upstream"
)

type question = fsm.Question[struct{}, []Server]

// Declare adds the answer by which a part lists its servers, and returns answers. list must not use the network.
func (p Part) Declare(answers map[string]fsm.Answerer, list func() []Server) map[string]fsm.Answerer {
	topic, answer := question(p).By(func(context.Context, struct{}) *[]Server { return new(list()) })
	answers[topic] = answer
	return answers
}

// Collect returns the servers of all parts of the node that ask reaches.
func Collect(ask func(fsm.Query) (fsm.Report, error)) (all []Server, _ error) {
	parts, query := []Part{Agent, Notify, Record, Upstream}, fsm.Query{Questions: map[string][]byte{}}
	for _, p := range parts {
		maps.Copy(query.Questions, question(p).Ask(struct{}{}).Questions)
	}
	report, err := ask(query)
	for _, p := range parts {
		if servers := question(p).Answer(&report); servers != nil {
			all = append(all, *servers...)
		}
	}
	return all, err
}

// CutOff says which block cuts off an address, "" if none does.
func CutOff(v *fsm.View, a netip.Addr) string {
	b := v.CutOffBy(a.Unmap().WithZone(""))
	if b == nil {
		return ""
	}
	return fmt.Sprintf("block %s on %s cuts off %s", b.ID, b.Target, a)
}

// remoteAddress matches the other end of a connection in the errors of package net.
var remoteAddress = regexp.MustCompile(`(?:dial (?:tcp|udp)[46]? |->| on )((?:[0-9.]+|\[[0-9a-f:.]+\]):[0-9]+)`)

// Explain adds to a text with network errors which blocks cut off their addresses. It works on text, because errors reach problems through
// reports and stored objects.
func Explain(v *fsm.View, failure string) string {
	var causes []string
	for _, match := range remoteAddress.FindAllStringSubmatch(failure, -1) {
		remote, err := netip.ParseAddrPort(match[1])
		if err != nil {
			continue
		}
		if cause := CutOff(v, remote.Addr()); cause != "" && !slices.Contains(causes, cause) && !strings.Contains(failure, cause) {
			causes = append(causes, cause)
		}
	}
	return strings.Join(append([]string{failure}, causes...), "; ")
}
