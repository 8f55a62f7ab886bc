package fsm

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// Settings are the settings of the whole fleet. They always exist; a new fleet has DefaultSettings.
type Settings struct {
	// MaxVMs and MaxAddresses are how many VMs and addresses one new block may affect without force or a confirmation period. For IPv6, /64
	// networks are counted instead of addresses.
	MaxVMs       uint64 `pb:"1" audit:"max_vms"`
	MaxAddresses uint64 `pb:"2" audit:"max_addresses"`
	// The content of the page that Redirect shows. Text is plain text, Link an http or https URL or empty.
	RedirectTitle string `pb:"3" audit:"redirect_title"`
	RedirectText  string `pb:"4" audit:"redirect_text"`
	RedirectLink  string `pb:"5" audit:"redirect_link"`
	// Voters is the wanted number of voters: 1, 3, 5 or 7; 0 stands for DefaultVoters.
	Voters uint32 `pb:"7" audit:"voters"`
	// ReplaceVoterAfter is how long a voter must be dead before another node replaces it; 0 stands for DefaultReplaceVoterAfter.
	ReplaceVoterAfter time.Duration `pb:"8" audit:"replace_voter_after"`
	// AntiSpoofing turns on anti-spoofing for VMs that have no setting of their own. It does not apply to VMs that are protected from blocks.
	SourceGuard bool `pb:"9" audit:"source_guard"`
	// SourceReport gives the same VMs the mode SourceReport, unless AntiSpoofing is set.
	SourceReport bool `pb:"108,since=13" audit:"source_report"`
	// ForgetVMsAfter is how long a VM stays in the registry after its hypervisor has deleted it; 0 stands for DefaultForgetVMsAfter.
	ForgetVMsAfter time.Duration `pb:"10,since=2" audit:"forget_vms_after"`
	// MinListShare is the percentage of its entries that a blocked list must keep when it gets new content without force; 0 stands for
	// DefaultMinListShare.
	MinListShare uint32 `pb:"11,since=2" audit:"min_list_share"`
	// SessionIdle is how long a session lasts without use, and SessionLifetime how long it lasts at most. 0 stands for the defaults. Both can
	// also shorten sessions that exist already.
	SessionIdle     time.Duration `pb:"20,since=4" audit:"session_idle"`
	SessionLifetime time.Duration `pb:"21,since=4" audit:"session_lifetime"`
	// AdminCodes demands one-time codes of every User with ScopeAdmin.
	AdminCodes bool `pb:"22,since=4" audit:"admin_codes"`
	// BillingGrace is how far ahead callers with the scope billing may set DoNotBlockUntil of accounts; 0 stands for DefaultBillingGrace.
	BillingGrace time.Duration `pb:"12,since=4" audit:"billing_grace"`
	// OperatorGrace is the longest grace period that operators may grant, see Unblock; 0 stands for DefaultOperatorGrace.
	OperatorGrace time.Duration `pb:"30,since=9" audit:"operator_grace"`
	Revision      uint64        `pb:"6" audit:"revision"`
}

// Defaults and limits of SessionIdle and SessionLifetime. The upper limit is MaxSessionTime.
const (
	DefaultSessionIdle     = time.Hour
	DefaultSessionLifetime = 12 * time.Hour
	MinSessionTime         = time.Minute
)

// SessionTimes returns how long a session lasts without use, and how long at most.
func (s *Settings) SessionTimes() (idle, lifetime time.Duration) {
	return cmp.Or(s.SessionIdle, DefaultSessionIdle), cmp.Or(s.SessionLifetime, DefaultSessionLifetime)
}

// Defaults and limits of ForgetVMsAfter, MinListShare and BillingGrace.
const (
	DefaultForgetVMsAfter = 30 * 24 * time.Hour
	MinForgetVMsAfter     = time.Minute
	MaxForgetVMsAfter     = 10 * 365 * 24 * time.Hour
	DefaultMinListShare   = 50
	DefaultBillingGrace   = 14 * 24 * time.Hour
	MinBillingGrace       = time.Minute
	MaxBillingGrace       = 366 * 24 * time.Hour
)

// DefaultOperatorGrace is the default of OperatorGrace, whose limits are those of BillingGrace.
const DefaultOperatorGrace = 7 * 24 * time.Hour

// KeepsGoneVMs returns how long the registry keeps a VM that its hypervisor no longer has.
func (s *Settings) KeepsGoneVMs() time.Duration {
	return cmp.Or(s.ForgetVMsAfter, DefaultForgetVMsAfter)
}

// ListShare returns MinListShare or its default.
func (s *Settings) ListShare() uint32 { return cmp.Or(s.MinListShare, DefaultMinListShare) }

// BillingPostpones returns how far ahead the scope billing may set DoNotBlockUntil of accounts.
func (s *Settings) BillingPostpones() time.Duration {
	return cmp.Or(s.BillingGrace, DefaultBillingGrace)
}

// Defaults and limits of Voters and ReplaceVoterAfter.
const (
	DefaultVoters            = 3
	MaxVoters                = 7
	DefaultReplaceVoterAfter = 5 * time.Minute
	MinReplaceVoterAfter     = 10 * time.Second
	MaxReplaceVoterAfter     = 30 * 24 * time.Hour
)

// WantedVoters returns how many nodes should vote.
func (s Settings) WantedVoters() int { return int(cmp.Or(s.Voters, DefaultVoters)) }

// VoterPatience returns how long a voter is dead before another node replaces it.
func (s Settings) VoterPatience() time.Duration {
	return cmp.Or(s.ReplaceVoterAfter, DefaultReplaceVoterAfter)
}

// SourceMode returns the anti-spoofing mode of VMs that have no setting of their own.
func (s Settings) SourceMode() AntiSpoofing {
	switch {
	case s.SourceGuard:
		return SourceOn
	case s.SourceReport:
		return SourceReport
	}
	return SourceOff
}

// DefaultSettings are those of a new fleet.
func DefaultSettings() Settings {
	return Settings{
		MaxVMs: 100, MaxAddresses: 65_536,
		RedirectTitle: "Suspended",
		RedirectText:  "This site is suspended. If it is yours, please contact your provider.",
	}
}

// Settings returns the fleet's settings.
func (s *state) Settings() Settings {
	if s.settings == nil {
		return DefaultSettings()
	}
	return *s.settings
}

func (op PutSettings) apply(a *applier) Result {
	settings := op.Settings
	old := a.Settings()
	idle, lifetime := settings.SessionTimes()
	if refused := first(
		checkRevision(op.IfRevision, old.Revision),
		checkSettingsText("redirect_title", settings.RedirectTitle),
		checkSettingsText("redirect_text", settings.RedirectText),
		checkLink("redirect_link", settings.RedirectLink),
		checkVoters(settings.WantedVoters()),
		checkSpan("replace_voter_after", settings.VoterPatience(), MinReplaceVoterAfter, MaxReplaceVoterAfter),
		checkSpan("billing_grace", settings.BillingPostpones(), MinBillingGrace, MaxBillingGrace),
		checkSpan("operator_grace", cmp.Or(settings.OperatorGrace, DefaultOperatorGrace), MinBillingGrace, MaxBillingGrace),
		checkSpan("forget_vms_after", settings.KeepsGoneVMs(), MinForgetVMsAfter, MaxForgetVMsAfter),
		checkListShare(settings.MinListShare),
		checkSpan("session_idle", idle, MinSessionTime, MaxSessionTime),
		checkSpan("session_lifetime", lifetime, MinSessionTime, MaxSessionTime),
	); refused != nil {
		return Result{Err: refused}
	}
	settings.Revision = old.Revision
	if settings == old {
		return Result{Settings: &settings}
	}
	settings.Revision = a.index
	a.replaced, a.listed = &old, nil
	a.settings = &settings
	a.emit(Event{Type: EventSettings, Settings: &settings})
	return Result{Settings: &settings}
}

func checkVoters(n int) *Error {
	if n > MaxVoters || n%2 == 0 {
		return &Error{CodeInvalid, "voters", fmt.Sprintf("is %d; 1, 3, 5 or 7 nodes can vote", n)}
	}
	return nil
}

func checkSpan(field string, d, shortest, longest time.Duration) *Error {
	if d < shortest || d > longest {
		return &Error{CodeInvalid, field, fmt.Sprintf("is %s; from %s to %s is possible", d, shortest, longest)}
	}
	return nil
}

func checkListShare(percent uint32) *Error {
	if percent > 100 {
		return &Error{CodeInvalid, "min_list_share", fmt.Sprintf("is %d; it is a percentage, 1 to 100", percent)}
	}
	return nil
}

func checkSettingsText(field, s string) *Error {
	return checkText(field, strings.ReplaceAll(s, "\n", " "), MaxSettingsBytes)
}

func checkLink(field, s string) *Error {
	if s == "" {
		return nil
	}
	if refused := checkText(field, s, MaxSettingsBytes); refused != nil {
		return refused
	}
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return &Error{CodeInvalid, field, quote(s) + ` is not a valid link, which looks like "https://pay.example/"`}
	}
	return nil
}
