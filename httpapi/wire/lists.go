package wire

import "time"

// List is a named set of prefixes. Its entries are at /v1/lists/{name}/entries.
type List struct {
	Name     string      `json:"name" example:"drop"`
	Owner    string      `json:"owner" doc:"Who is responsible for it"`
	Note     string      `json:"note" hide:"viewer,billing"`
	Origin   string      `json:"origin" doc:"Where the content came from: a file's name, a URL"`
	Source   *ListSource `json:"source,omitempty" doc:"Where the leader loads it from"`
	Size     int         `json:"size" doc:"Number of prefixes, without those inside of others"`
	Hash     string      `json:"hash" doc:"Equal for equal contents; of no meaning outside of Palisade"`
	LoadedAt time.Time   `json:"loaded_at,omitzero" doc:"When the content last changed"`
	Actor    string      `json:"actor" doc:"Who changed it last"`
	Revision uint64      `json:"revision"`
	Blocks   []string    `json:"blocks" nullable:"false" doc:"Ids of the active and pending blocks on it"`
	Blocked  bool        `json:"blocked" doc:"One of these blocks is active"`

	OnlyProtects bool `json:"only_protects,omitempty" doc:"All the active ones are filters, which name the list as their senders"`
}

// ListSource is where a list is loaded from, and how that went.
type ListSource struct {
	URL         string `json:"url" example:"https://lists.example/drop.txt"`
	Interval    string `json:"interval" example:"1h0m0s"`
	MaxBytes    uint64 `json:"max_bytes" doc:"Of the text, unpacked"`
	Column      string `json:"column,omitempty" doc:"Column of a table that has the addresses; missing if it is found by its content"`
	Header      string `json:"header,omitempty" doc:"The secret header, without its value" example:"X-Api-Key: xxxxx"`
	AllowShrink bool   `json:"allow_shrink,omitempty" doc:"Accept content that is much smaller than before, and JSON that is null or []"`
	OutsideOnly bool   `json:"outside_only,omitempty" doc:"Leave out entries with addresses of VMs, nodes and the fleet's networks"`
	// The fields below come from the leader.
	CheckedAt time.Time `json:"checked_at,omitzero" doc:"When the leader last tried to load it; absent if it has not tried yet, or if the leader can't be reached"`
	LastError string    `json:"last_error,omitempty" doc:"Why it could not be loaded the last time, or what was left out. The content is the last good one"`
}

// ListSourceRequest sets where a list is loaded from.
type ListSourceRequest struct {
	URL         string `json:"url" maxLength:"2048" doc:"http or https; or file:///…, below the directory that the leader's config names" example:"https://lists.example/drop.txt"`
	Interval    string `json:"interval" maxLength:"32" doc:"At least 1m" example:"1h"`
	MaxBytes    uint64 `json:"max_bytes,omitempty" doc:"Of the text, unpacked; 33554432 if missing"`
	Column      string `json:"column,omitempty" maxLength:"255" doc:"Column of a table that has the addresses, as in PUT /v1/lists/{name}" example:"network"`
	Header      string `json:"header,omitempty" maxLength:"4096" doc:"A secret header, as Name: value. The value xxxxx keeps the stored one"`
	AllowShrink bool   `json:"allow_shrink,omitempty" doc:"Accept content that is much smaller than before, and JSON that is null or []"`
	OutsideOnly bool   `json:"outside_only,omitempty" doc:"Leave out entries with addresses of VMs, nodes and the fleet's networks. If it is missing, a new feed does, and an existing one keeps its setting"`
	// IncludeInside sends outside_only as false, so that the feed may restrict your own VMs.
	IncludeInside bool `json:"-"`
}

// ListPatchRequest changes a list. Missing fields stay as they are.
type ListPatchRequest struct {
	Add    []string `json:"add,omitempty" maxItems:"50000" nullable:"false" doc:"Addresses and CIDRs"`
	Remove []string `json:"remove,omitempty" maxItems:"50000" nullable:"false" doc:"Addresses and CIDRs; of an entry around one, the rest stays"`
	Owner  *string  `json:"owner,omitempty" maxLength:"255"`
	Note   *string  `json:"note,omitempty" maxLength:"4096"`
}

// ListPrefixesRequest is a list as JSON.
type ListPrefixesRequest struct {
	Prefixes []string `json:"prefixes" nullable:"false" doc:"Addresses and CIDRs"`
}

// ListResult is the effect of a write on a list or, with dry_run=true, the effect that it would have.
type ListResult struct {
	List        List          `json:"list" doc:"As it is after the write; with dry_run=true, as it is"`
	DryRun      bool          `json:"dry_run,omitempty"`
	Size        int           `json:"size" doc:"Prefixes of the new content"`
	Merged      int           `json:"merged" doc:"Entries sent that were repeated, or lie in another"`
	Added       int           `json:"added" doc:"Prefixes that were not in the list before"`
	Removed     int           `json:"removed" doc:"Prefixes that are no longer in it"`
	Guarded     int           `json:"guarded" doc:"Prefixes that overlap what can never be blocked; that part of them has no effect"`
	Impact      *Impact       `json:"impact,omitempty" doc:"What a block on the list covers with the new content; only with dry_run=true"`
	Skipped     int           `json:"skipped" doc:"Entries that were left out, with skip_invalid=true"`
	Refused     string        `json:"refused,omitempty" doc:"Why the write would be refused without force; only with dry_run=true"`
	Problems    []ListProblem `json:"problems" nullable:"false" doc:"The first 100 of them"`
	Unconfirmed []string      `json:"unconfirmed,omitempty" nullable:"false" doc:"With wait=enforced: nodes that did not confirm in time"`
}

// ListProblem is an entry that a list can't have.
type ListProblem struct {
	Line   int    `json:"line" doc:"From 1; in JSON the position in the array"`
	Text   string `json:"text"`
	Detail string `json:"detail"`
}
