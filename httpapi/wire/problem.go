package wire

import "time"

// Code names a kind of problem for machines. Codes are stable.
type Code string

// The codes of problems.
const (
	CodeInvalid        Code = "invalid"               // 422 a field is malformed, missing or unknown
	CodeTooWide        Code = "prefix_too_wide"       // 422 wider than can be blocked
	CodeKeyUsed        Code = "idempotency_key_used"  // 422 same key, different request
	CodeUnsupported    Code = "unsupported"           // 422 a value that a newer version knows
	CodeMalformedJSON  Code = "malformed_json"        // 400
	CodeUnauthorized   Code = "unauthorized"          // 401 no valid token or session
	CodeLoginRefused   Code = "login_refused"         // 401 a wrong user name, password or code, or refused by way of the identity provider
	CodeCodeRequired   Code = "code_required"         // 401 the user has one-time codes, and the login had none
	CodeSetupRequired  Code = "setup_required"        // 403 the user must choose a password or set up one-time codes first
	CodeCrossOrigin    Code = "cross_origin"          // 403 authorized by a cookie, and maybe sent by another site
	CodeTooManyLogins  Code = "too_many_logins"       // 429 try again later
	CodeTooManyReports Code = "too_many_reports"      // 429 try again later
	CodeForbidden      Code = "forbidden"             // 403 the caller's scope does not allow it
	CodeNotFound       Code = "not_found"             // 404 what the URL names does not exist
	CodeVMNotFound     Code = "vm_not_found"          // 404 a VM named inside the request does not exist
	CodeMethod         Code = "method_not_allowed"    // 405
	CodeRequestTimeout Code = "request_timeout"       // 408 the body did not arrive in time
	CodeAmbiguous      Code = "ambiguous_name"        // 409 more than one VM has the name
	CodeGuardConflict  Code = "guard_conflict"        // 409 the target must never be blocked
	CodeConflict       Code = "conflict"              // 409 the object is not in a state that allows it
	CodeTooMany        Code = "too_many"              // 409 more than the settings allow without confirmation, or another limit is reached
	CodeDoNotBlock     Code = "do_not_block"          // 409 the account or VM must not be blocked yet
	CodeUpgrade        Code = "upgrade_pending"       // 409 not before the upgrade of the fleet is finished
	CodeAborted        Code = "aborted"               // 409 another element of the same request was refused
	CodeRevision       Code = "revision_mismatch"     // 412 If-Match did not match
	CodeTooLarge       Code = "body_too_large"        // 413
	CodePrecondition   Code = "precondition_required" // 428 If-Match is missing
	CodeMediaType      Code = "unsupported_media_type"
	CodeInternal       Code = "internal"          // 500 a fault of the server; nothing was changed
	CodeProvider       Code = "identity_provider" // 502 the identity provider can't be asked now
	CodeNoQuorum       Code = "no_quorum"         // 503 this request changed nothing; an earlier one with the same Idempotency-Key still can
	CodeNotReady       Code = "not_ready"         // 503 the node does not have the fleet's state yet, or /readyz says why it is not ready
	CodeTooManyStreams Code = "too_many_streams"  // 503 the limit of event streams is reached
	CodeShuttingDown   Code = "shutting_down"     // 503
	CodeUnknownOutcome Code = "outcome_unknown"   // 504 a retry with the same Idempotency-Key is safe
)

// FieldError is what is wrong with one field of a request.
type FieldError struct {
	Location string `json:"location" doc:"Where, for example body.target.prefix or query.limit"`
	Message  string `json:"message" hide:"quotes" doc:"What was wrong and what would be right"`
	Value    any    `json:"value,omitempty" doc:"What was sent, shortened"`
}

// Problem is an RFC 9457 problem document, and an error.
type Problem struct { //nolint:errname // RFC 9457 calls it a problem
	Type     string       `json:"type" example:"urn:palisade:problem:invalid"`
	Title    string       `json:"title"`
	Status   int          `json:"status"`
	Detail   string       `json:"detail" hide:"quotes"`
	Code     Code         `json:"code" doc:"Stable name of the kind of problem"`
	Cause    Code         `json:"cause,omitempty" enum:"vm_not_found" doc:"vm_not_found if a VM does not exist. code has the same value only in some routes; in others it is not_found"`
	Instance string       `json:"instance,omitempty" doc:"The Idempotency-Key of the request, where a retry needs it"`
	Errors   []FieldError `json:"errors,omitempty" nullable:"false"`
	Facts    *Facts       `json:"facts,omitempty" doc:"The values behind the refusal of a block or a login, for programs with texts of their own"`
}

// Facts are the values behind the refusal of a block or a login. The code decides which fields are set.
type Facts struct {
	Protected     string    `json:"protected,omitempty" doc:"guard_conflict: the protected prefix that the target overlaps"`
	Until         time.Time `json:"until,omitzero" doc:"do_not_block: before this time the target is not to be blocked"`
	MaxVMs        uint64    `json:"max_vms,omitempty" doc:"too_many: how many VMs a block may touch without confirmation"`
	MaxAddresses  uint64    `json:"max_addresses,omitempty" doc:"too_many: the same for addresses. Absent beside max_vms if only an admin can add the block"`
	Administrator string    `json:"administrator,omitempty" doc:"too_many: the block would cut off somebody who administers the fleet from this address"`
	Own           bool      `json:"own,omitempty" doc:"The administrator is the caller"`
	Accounts      int       `json:"accounts,omitempty" doc:"too_many: the caller has blocked so many accounts within an hour, and may block no more"`
	Voters        int       `json:"voters,omitempty" doc:"no_quorum, of a login: how many nodes have a vote"`
	VotersAlive   int       `json:"voters_alive,omitempty" doc:"How many of them this node reaches"`
	// Filter, Sender and Command are about a filter that would shut out a sender whom another one allows.
	Filter  string `json:"filter,omitempty" doc:"too_many: the id of a filter whose allowed senders would be shut out"`
	Sender  string `json:"sender,omitempty" doc:"The first of these senders"`
	Command string `json:"command,omitempty" doc:"The command line that keeps them in, if there is one"`
}

// Error returns the detail.
func (p *Problem) Error() string { return p.Detail }

// GetStatus returns the HTTP status.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType returns the media type of problems.
func (p *Problem) ContentType(string) string { return "application/problem+json" }
