package fsm

import (
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// The records in this file are for snapshots and the state hash. They stand for objects that the state itself stores in another form.

// header is the first record of a snapshot. It says how many records of each kind follow.
type header struct {
	Version     uint32    `pb:"1"` // of the snapshot; left out of the state hash
	Index       uint64    `pb:"2"`
	Time        time.Time `pb:"3"`
	LastBlock   uint64    `pb:"4"`
	LastResult  uint64    `pb:"5"`
	LastEvent   uint64    `pb:"6"`
	EventsAfter uint64    `pb:"7"` // the feed has every event after this log index
	LastAudit   uint64    `pb:"8"`
	AuditHead   [32]byte  `pb:"9"`  // SHA-256 of the newest audit line
	Settings    *Settings `pb:"10"` // nil while they are the defaults
	// 11 to 15 are kept for further counters.
	Nodes      uint64 `pb:"16"`
	VMs        uint64 `pb:"17"`
	Blocks     uint64 `pb:"18"`
	Guards     uint64 `pb:"19"`
	Results    uint64 `pb:"20"`
	Events     uint64 `pb:"21"`
	Accounts   uint64 `pb:"22"`
	Lists      uint64 `pb:"23"`
	Uploads    uint64 `pb:"25"`
	Audits     uint64 `pb:"26"`
	Fleets     uint64 `pb:"27"` // at most one
	JoinTokens uint64 `pb:"28"`
	Tokens     uint64 `pb:"30"`
	Users      uint64 `pb:"31"`
	Sessions   uint64 `pb:"32"`
	Objects    uint64 `pb:"33"`
	Format     uint32 `pb:"34"` // highest command format that was applied; 0 while it is 1
	Exemptions uint64 `pb:"35"`
}

func (s *state) header() *header {
	h := &header{
		Index: s.index, Time: s.Time(),
		LastBlock: s.lastBlock, LastResult: s.lastResult, LastEvent: s.lastEvent, EventsAfter: s.eventsAfter,
		LastAudit: s.audit.head.Seq, AuditHead: s.audit.head.Head, Settings: s.settings, Format: s.format,
		Nodes: count(&s.nodes), VMs: count(&s.vms), Blocks: count(&s.blocks), Guards: count(&s.guards),
		Results: uint64(len(s.order)), Events: uint64(len(s.events)), Audits: uint64(s.audit.kept),
		Accounts: count(&s.accounts), Lists: count(&s.lists), Uploads: count(&s.uploads), JoinTokens: count(&s.joinTokens),
		Tokens: count(&s.access.tokens), Users: count(&s.access.users), Sessions: count(&s.access.sessions),
		Objects: count(&s.objects), Exemptions: count(&s.exemptions.byID),
	}
	if s.fleet != nil {
		h.Fleets = 1
	}
	return h
}

// trailer ends a snapshot.
type trailer struct {
	StateHash  [32]byte `pb:"1"`
	StreamHash [32]byte `pb:"2"` // SHA-256 of every byte before the trailer
}

// resultRecord is the remembered result of a command with a key.
type resultRecord struct {
	Seq         uint64   `pb:"1"`
	Actor       string   `pb:"2,intern"`
	Key         string   `pb:"3"`
	Fingerprint [32]byte `pb:"4"` // SHA-256 of the encoded op
	Outcome     *Result  `pb:"5"` // not nil
	Items       uint32   `pb:"6"` // that many itemRecords follow
}

// itemRecord is the result of one op of a batch. It is a record of its own, so that no record becomes large.
type itemRecord struct {
	Seq      uint64  `pb:"1"` // of the resultRecord
	Position uint32  `pb:"2"`
	Outcome  *Result `pb:"3"`
	Items    uint32  `pb:"4"` // number of its own items, which follow it: a LiftReason in a batch has one for each block
}

// eventRecord is an event with its place in the feed.
type eventRecord struct {
	Seq   uint64 `pb:"1"`
	Event `pb:"inline"`
}

// auditLine is a line of the audit, as it was written.
type auditLine struct {
	Seq  uint64 `pb:"1"`
	Line []byte `pb:"2"`
}

// uploadRecord is the snapshot's record of a list upload that is not finished. The addresses uploaded so far follow it as listBlocks.
type uploadRecord struct {
	ID     string   `pb:"1"`
	Name   string   `pb:"2"`
	Origin string   `pb:"3"`
	Chunks uint32   `pb:"4"`
	Index  uint64   `pb:"5"` // log index of its last op
	Size   uint64   `pb:"6"`
	Hash   [32]byte `pb:"7"`
	set    PrefixSet
}

// listBlock is a part of the content of the list or upload that precedes it in a snapshot.
type listBlock struct {
	Prefixes []byte `pb:"1"` // packed
}

func count[T any](t *table.Of[T]) uint64 { return uint64(table.Len(t)) }
