// Package services decides which VMs a billing system's services have, and which of them must be blocked. It has no I/O. See DESIGN.md.
package services

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// MaxPerReport is the largest number of services in one report.
const MaxPerReport = 100_000

// unmanaged is the state of a service that goes on, but will no longer be reported. It is stored as ended, without a VM.
const unmanaged = "unmanaged"

// ReportedService is one line of a report.
type ReportedService struct {
	ID     string `json:"id" doc:"The service's id in the billing system: up to 64 letters, digits, dots, dashes and underscores" example:"17"`
	Client string `json:"client,omitempty" doc:"The client's account. A VM of another account is refused" example:"42"`
	VM     string `json:"vm,omitempty" doc:"The VM's id, name or address. If it is empty, the service keeps its VM" example:"pve-142"`
	State  string `json:"state" enum:"active,suspended,ended,unmanaged" doc:"The service's state at the time of the query"`
	Note   string `json:"note,omitempty" doc:"Note of a new block, for staff"`
	Error  string `json:"error,omitempty" doc:"Why the billing system could not determine the VM. It is shown as the service's problem"`

	Addresses []string `json:"addresses,omitempty" doc:"The service's addresses and prefixes, at most 64. If it is missing, they stay as they are. Send it only to a fleet that has answered with accepts_addresses"`

	invalid            string // why the line is refused
	malformedAddresses bool
}

// Report is what a billing system says about its services.
type Report struct {
	Services  []ReportedService
	QueriedAt time.Time // by the billing system's clock, from just before it read the services
	Complete  bool      // the report has all active and suspended services
	ByName    bool      // the services name their VMs by name, not by id or address
	SetOwners bool      // the client of a service becomes the owner of its VM
	// KeepDebtors keeps the block of a service that has ended, for as long as its VM exists.
	KeepDebtors bool
	// AllowLifting is how many blocks without a service may be lifted even if they are more than half of all.
	AllowLifting int
	// AssumedPrefix is the prefix of the VM ids, if it is a default that no admin has chosen.
	AssumedPrefix string
	// Table is set if the services come from a table. Its missing rows end services.
	Table *Table
}

// ServiceResult says what became of a service.
type ServiceResult struct {
	ID        string          `json:"id" doc:"The service's id in the billing system"`
	Match     syncstate.Match `json:"match" enum:"bound,shared,none,gone,reassigned,uncertain" doc:"How the service relates to the VM that it names"`
	VM        string          `json:"vm,omitempty" doc:"Id of the service's VM"`
	NewOwner  string          `json:"new_owner,omitempty" doc:"The owner that the report has given the VM, or in a dry run would give it"`
	StaleName bool            `json:"stale_name,omitempty" doc:"The service's id, name or address for its VM does not lead to that VM"`
	Outdated  bool            `json:"outdated,omitempty" doc:"The line was ignored, because the fleet has a newer state of the service"`
	Problem   string          `json:"problem,omitempty" doc:"What is wrong with the service"`
	Urgent    bool            `json:"urgent,omitempty" doc:"The problem may leave a debtor online or a paying customer blocked"`
}

// ReconcileResult is the answer to a report.
type ReconcileResult struct {
	wire.SyncResult
	Services []ServiceResult `json:"services" nullable:"false" doc:"The services that are not simply bound to a VM, or whose VM got a new owner; in a dry run, all"`
	Missing  []string        `json:"missing,omitempty" nullable:"false" doc:"Ids of services that a complete report left out. They stay as they are until they are reported as ended"`
	Warnings []string        `json:"warnings,omitempty" nullable:"false" doc:"Problems that concern no single service"`
	Replaced []string        `json:"replaced,omitempty" nullable:"false" doc:"Tokens and users that have reported the same services before. Their blocks now follow the caller's reports"`

	Vanished []string `json:"vanished,omitempty" nullable:"false" doc:"Ids of services that have ended, because a complete table has no row for them"`

	AcceptsAddresses bool `json:"accepts_addresses,omitempty" doc:"Always true: lines may have the field addresses"`
	TrustsNames      bool `json:"trusts_names,omitempty" doc:"An admin has vouched for the caller's names, so by=name may set owners and addresses"`
	TrustsAddresses  bool `json:"trusts_addresses,omitempty" doc:"An admin has vouched for the caller's addresses, so they give anti-spoofing and the suspension page"`
}

var validID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// Parse reads one JSON object from each line. An invalid line becomes a service with a problem, so that it affects no other.
func Parse(body string) ([]ReportedService, error) {
	var all []ReportedService
	position := map[string]int{}
	number := 0
	for line := range strings.Lines(body) {
		number++
		if line = text.Trim(line); line == "" {
			continue
		}
		if len(all) == MaxPerReport {
			return nil, fmt.Errorf("has more than %d services", MaxPerReport)
		}
		s := parseLine(line, number)
		if i, twice := position[s.ID]; twice && s.ID != "" {
			if !reflect.DeepEqual(all[i], s) {
				all[i].invalid = "it is listed twice with different values"
			}
			continue
		}
		position[s.ID] = len(all)
		all = append(all, s)
	}
	return all, nil
}

func parseLine(line string, number int) (s ReportedService) {
	decoder := json.NewDecoder(strings.NewReader(line))
	decoder.DisallowUnknownFields()
	lenient := struct {
		*ReportedService
		Addresses addressList `json:"addresses"`
	}{ReportedService: &s}
	err := decoder.Decode(&lenient)
	s.Addresses, s.malformedAddresses = lenient.Addresses.addresses, lenient.Addresses.malformed
	switch {
	case err != nil || decoder.More():
		s.invalid = fmt.Sprintf(`line %d is not one JSON object with strings, like {"id":"17","client":"42","vm":"pve-142","state":"active"}`,
			number)
	case !validID.MatchString(s.ID):
		s.invalid = fmt.Sprintf("the id in line %d must be 1 to 64 letters, digits, dots, dashes or underscores", number)
	case !slices.Contains([]string{syncstate.Active, syncstate.Suspended, syncstate.Ended, unmanaged}, s.State):
		s.invalid = "its state must be active, suspended, ended or unmanaged"
	}
	s.finish()
	return s
}

// finish makes the checks and corrections that lines and the rows of a table share.
func (s *ReportedService) finish() {
	if s.invalid == "" && max(len(s.VM), len(s.Client)) > fsm.MaxNameBytes {
		s.invalid = fmt.Sprintf("its VM and its client may have at most %d bytes each", fsm.MaxNameBytes)
	}
	if !validID.MatchString(s.ID) {
		s.ID = ""
	}
	if s.State == unmanaged {
		s.VM = ""
	}
	s.Client, s.Addresses = text.Trim(s.Client), expandRanges(s.Addresses)
	s.VM, s.Note, s.Error = text.Trim(s.VM), shorten(s.Note, fsm.MaxNoteBytes), shorten(s.Error, fsm.MaxNameBytes)
}

// shorten makes any text fit for storing, so that an odd note does not keep a debtor online.
func shorten(s string, maxBytes int) string {
	s = text.OneLine(s, ' ')
	return strings.ToValidUTF8(s[:min(len(s), maxBytes)], "")
}
