package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// operation is a request or a command that the sweep times. Words in capitals, such as VM, stand for values of each fleet.
type operation struct {
	name       string
	path       string // of a GET request
	command    string
	write      bool
	runs       int  // 0 for the usual number
	wholeFleet bool // its input or its job grows with the fleet, even if its answer does not

	// prepare runs before each run, and is not timed.
	prepare func(ctx context.Context, f *sweepFleet, run int) error
	// call replaces path and command.
	call func(ctx context.Context, f *sweepFleet) error
}

// sweepPlan has every operation of the API and every command, either as timed or as skipped.
type sweepPlan struct {
	operations []operation
	skipped    map[string][]string // names by reason
}

// Reasons for which operations are skipped.
const (
	skipStream    = "a stream"
	skipWrite     = "not among the main writes"
	skipCommand   = "neither a known read nor among the main writes"
	skipNoValue   = "no value is known for an argument"
	skipNoOptions = "no value is known for the optional parameter"
)

// pathValues has the value of a route's parameter, by the part of the path before it.
var pathValues = map[string]string{ //nolint:gochecknoglobals // a constant
	"accounts": "ACCOUNT", "answers": "RESPONSE", "apps": "site0", "blocks": "BLOCK", "incidents": "INCIDENT", "languages": "en",
	"lists": "bad", "nodes": "node-1", "quotas": "vm:VM", "reports": "REPORT", "traffic-statements": "1", "users": "ann", "vms": "VM",
}

// queryValues has the values of query parameters. Those with a fixed choice are tried with each value.
var queryValues = map[string]string{ //nolint:gochecknoglobals // a constant
	"account": "ACCOUNT", "action": "block", "actor": "unix:0", "address": "ADDRESS", "all": "true", "all_vms": "true", "dst": "ADDRESS",
	"group": "true", "ids": "ACCOUNT", "list": "bad", "month": "MONTH", "name": "NAME", "near": "80", "node": "node-1", "object": "VM",
	"owner": "ACCOUNT", "prefix": "BANNED", "q": "NAME", "reason": "unpaid", "recipient": "RECIPIENT", "search": "NAME", "text": "friday",
	"to_account": "ACCOUNT", "to_vm": "VM", "user": "ann", "vm": "VM", "vms": "true", "waiting": "true", "waits": "true",
	"within": "100.96.0.0/24",
}

// combinedRequests are requests of the web page that have several parameters.
var combinedRequests = []string{ //nolint:gochecknoglobals // a constant
	"/v1/blocks?state=pending&ban=false", "/v1/blocks?state=all&waits=true&ban=false&order=desc&limit=50", "/v1/schedule?ban=false&limit=50",
	"/v1/blocks?vm=VM&state=all&order=desc&limit=100", "/v1/timeline?vm=VM&since=30d&limit=4", "/v1/search?q=ADDRESS", "/v1/vms?limit=1",
}

// readingCommands has the arguments of the commands that only read. Those that end in "ls", "show" or "status" need a line only if they
// have a required argument.
var readingCommands = map[string][]string{ //nolint:gochecknoglobals // a constant
	"account frozen": {""}, "account show": {"ACCOUNT"}, "account token ls": {"ACCOUNT"}, "app logs": {"site0"}, "app quota": {"ACCOUNT"},
	"app show": {"site0"}, "app usage": {""}, "audit export": {""}, "audit verify": {""}, "backup make": {"FILE --recipient RECIPIENT"},
	"billing services": {""}, "billing syncs": {""}, "block ls": {"", "-o json", "--vm VM"}, "block receipts": {"BLOCK"},
	"block show": {"BLOCK"}, "config diff": {"fleet.toml"}, "config export": {""}, "config recommended": {""}, "cores": {""},
	"debug bundle": {"FILE"}, "explain": {"NAME", "ADDRESS", "--src BANNED --dst ADDRESS --port 22"}, "health": {""}, "history": {"NAME"},
	"incident ignored": {""}, "incident overrides": {""}, "incident show": {"INCIDENT"}, "incident thresholds": {""}, "invoice": {""},
	"language export": {"en"}, "list show": {"bad"}, "merge export": {""}, "node show": {"node-1"}, "notify customers preview": {""},
	"notify sent": {""}, "quota changes": {"NAME"}, "quota history": {"NAME"}, "quota samples": {"--account ACCOUNT"}, "quota show": {"NAME"},
	"quota statements": {""}, "record": {""}, "report show": {"REPORT"}, "schedule": {""}, "version": {""},
	"vm ls": {"", "-o json", "--owner ACCOUNT"}, "vm show": {"NAME"}, "vm spoofing": {""},
	"traffic": {"", "NAME --days", "ACCOUNT --account --days"},
}

var (
	readingVerb = regexp.MustCompile(`(^| )(ls|show|status)$`)
	// localCommand matches the reads that ask no agent, but look at this machine.
	localCommand = regexp.MustCompile(`^(demo|host) status$`)
	// wholeFleetRead matches the reads that have to go through all data for a short answer.
	wholeFleetRead = regexp.MustCompile(`audit.verify|^backup make|debug.bundle`)
	pathParameter  = regexp.MustCompile(`([\w-]+)/\{\w+\}`)
)

// readSweepPlan takes the operations from the manual of a checkout.
func readSweepPlan(checkout string) (*sweepPlan, error) {
	spec, err := os.ReadFile(filepath.Join(checkout, "docs/openapi.json"))
	if err != nil {
		return nil, err
	}
	manual, err := os.ReadFile(filepath.Join(checkout, "docs/reference/commands.md"))
	if err != nil {
		return nil, err
	}
	p := &sweepPlan{skipped: map[string][]string{}}
	if err := p.addRoutes(spec); err != nil {
		return nil, fmt.Errorf("openapi.json: %w", err)
	}
	for _, path := range combinedRequests {
		p.addRequest(path)
	}
	writes := sweepWrites()
	p.addCommands(string(manual), writes)
	p.operations = append(p.operations, writes...)
	return p, nil
}

// route is the part of an OpenAPI operation that the sweep needs.
type route struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   struct{ Enum []any }
	}
	Responses map[string]struct{ Content map[string]any }
}

func (p *sweepPlan) addRoutes(spec []byte) error {
	var doc struct{ Paths map[string]map[string]route }
	if err := json.Unmarshal(spec, &doc); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(doc.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(doc.Paths[path])) {
			if method == "get" {
				p.addRoute(path, doc.Paths[path][method])
			} else {
				p.skip(strings.ToUpper(method)+" "+path, skipWrite)
			}
		}
	}
	return nil
}

// addRoute adds a request with the required parameters, and one more for each value of each optional parameter.
func (p *sweepPlan) addRoute(template string, r route) {
	if _, streams := r.Responses["200"].Content["text/event-stream"]; streams {
		p.skip("GET "+template, skipStream)
		return
	}
	complete := true
	path := pathParameter.ReplaceAllStringFunc(template, func(part string) string {
		collection, _, _ := strings.Cut(part, "/")
		complete = complete && pathValues[collection] != ""
		return collection + "/" + pathValues[collection]
	})
	var required, optional []string
	for _, param := range r.Parameters {
		value, known := queryValues[param.Name]
		switch {
		case param.In != "query" || param.Name == "consistency": // one node always has the newest state
		case param.Required:
			complete = complete && known
			required = append(required, param.Name+"="+value)
		case len(param.Schema.Enum) > 0:
			for _, choice := range param.Schema.Enum {
				optional = append(optional, fmt.Sprint(param.Name, "=", choice))
			}
		case known:
			optional = append(optional, param.Name+"="+value)
		default:
			p.skip(param.Name, skipNoOptions)
		}
	}
	if !complete {
		p.skip("GET "+template, skipNoValue)
		return
	}
	p.addRequest(strings.TrimSuffix(path+"?"+strings.Join(required, "&"), "?"))
	for _, one := range optional {
		p.addRequest(path + "?" + strings.Join(append(slices.Clone(required), one), "&"))
	}
}

func (p *sweepPlan) addRequest(path string) {
	p.operations = append(p.operations, operation{name: "GET " + path, path: path, wholeFleet: wholeFleetRead.MatchString(path)})
}

// addCommands adds the reading commands of the reference. It runs no other command, because it can't know what that would change.
func (p *sweepPlan) addCommands(manual string, writes []operation) {
	for _, section := range strings.Split(manual, "\n### palisade ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		arguments, listed := readingCommands[name]
		switch {
		case listed:
		case slices.ContainsFunc(writes, func(w operation) bool { return strings.HasPrefix(w.command, name+" ") }):
		case !readingVerb.MatchString(name) || localCommand.MatchString(name):
			p.skip(name, skipCommand)
		case strings.Contains(text, "\n| `<"):
			p.skip(name, skipNoValue)
		default:
			arguments = []string{""}
		}
		for _, a := range arguments {
			line := strings.TrimSpace(name + " " + a)
			p.operations = append(p.operations, operation{name: line, command: line, wholeFleet: wholeFleetRead.MatchString(line)})
		}
	}
}

func (p *sweepPlan) skip(name, why string) {
	if !slices.Contains(p.skipped[why], name) {
		p.skipped[why] = append(p.skipped[why], name)
	}
}

// keep removes the operations whose names do not match.
func (p *sweepPlan) keep(only *regexp.Regexp) {
	p.operations = slices.DeleteFunc(p.operations, func(op operation) bool { return !only.MatchString(op.name) })
	for why, names := range p.skipped {
		p.skipped[why] = slices.DeleteFunc(names, func(name string) bool { return !only.MatchString(name) })
	}
	maps.DeleteFunc(p.skipped, func(_ string, names []string) bool { return len(names) == 0 })
}
