package recovery

import (
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
)

// auditRecord has the fields of a line of the audit log that LostChanges needs.
type auditRecord struct {
	Actor, Action, Object, Outcome string
	Before, After                  *auditObject
}

// auditObject is a block or an exemption, as the audit log has it.
type auditObject struct {
	ID               string
	Target           auditTarget
	fsm.AuditedTerms // its From is hidden by the field below
	Reason, Note     string
	Actor            string
	State            fsm.BlockState
	CreatedAt        time.Time `json:"created_at"`
	StartsAt         time.Time `json:"starts_at"`
	EndsAt           time.Time `json:"ends_at"`
	ConfirmBy        time.Time `json:"confirm_by"`
	MailCustomer     string    `json:"mail_customer"`
	EndsOnResale     bool      `json:"ends_on_resale"`
	BySupport        bool      `json:"by_support"`
	Holder           *struct{}
	Override         *struct{}

	Subject auditTarget
	// From is the cause of an exemption, or the senders of a filter.
	From struct {
		fsm.Senders
		Reason, Incident, Author, Block string
		On                              auditTarget
		Ports                           fsm.AuditedPorts
		Direction                       fsm.Direction
		Rate                            uint64
		Remote                          netip.Prefix
		ExceptLegal                     bool `json:"except_legal"`
	}
	Block         string
	Excluded      []string
	WhileBlocked  bool `json:"while_blocked"`
	NewBlocksOnly bool `json:"new_blocks_only"`
	PassesFilters bool `json:"passes_filters"`
}

// auditTarget can be converted to fsm.Target.
type auditTarget struct {
	VM        string
	Prefix    netip.Prefix
	Account   string
	List      string
	AllVMs    bool   `json:"all_vms"`
	ToVM      string `json:"to_vm"`
	ToAccount string `json:"to_account"`
}

// block returns the block. Of its Holder and its Override, only their presence is kept.
func (o *auditObject) block() *fsm.Block {
	b := &fsm.Block{
		ID: o.ID, Target: fsm.Target(o.Target), Reason: o.Reason, Note: o.Note, Actor: o.Actor, State: o.State,
		CreatedAt: o.CreatedAt, StartsAt: o.StartsAt, EndsAt: o.EndsAt, ConfirmBy: o.ConfirmBy, MailCustomer: o.MailCustomer,
		Terms: o.Terms(), EndsOnResale: o.EndsOnResale, BySupport: o.BySupport,
	}
	if senders := o.From.Senders; senders.List != "" || len(senders.Prefixes) > 0 {
		b.From = &senders
	}
	if o.Holder != nil {
		b.Holder = &fsm.Holder{}
	}
	if o.Override != nil {
		b.Override = &fsm.Override{}
	}
	return b
}

func (o *auditObject) exemption() *fsm.Exemption {
	c := &o.From
	return &fsm.Exemption{
		ID: o.ID, Subject: fsm.Target(o.Subject), CreatedAt: o.CreatedAt, EndsAt: o.EndsAt, Block: o.Block, Excluded: o.Excluded,
		WhileBlocked: o.WhileBlocked, NewBlocksOnly: o.NewBlocksOnly, PassesFilters: o.PassesFilters,
		From: fsm.Cause{
			Reason: c.Reason, Incident: c.Incident, Author: c.Author, Block: c.Block, On: fsm.Target(c.On), Ports: c.Ports.Ranges(),
			Direction: c.Direction, Rate: c.Rate, Remote: c.Remote, ExceptLegal: c.ExceptLegal,
		},
	}
}
