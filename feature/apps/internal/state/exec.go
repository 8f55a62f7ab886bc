package state

import (
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// ExecTime is how long an exec may run, and how long it is kept afterwards.
const ExecTime = time.Hour

// MaxExecInput is the largest standard input of an exec, in bytes.
const MaxExecInput = 4 << 30

// AppExec is a command that runs in a live replica.
type AppExec struct {
	ID      string    `json:"id"`
	App     string    `json:"app"`
	Place   string    `json:"place" doc:"Id of the replica"`
	Command []string  `json:"command" nullable:"false"`
	User    string    `json:"user,omitempty" doc:"Missing for the user of the replica"`
	Asked   time.Time `json:"asked"`
	Ended   time.Time `json:"ended,omitzero"`
	Exit    *int      `json:"exit_code,omitempty" doc:"Missing if the command has not come to its own end; it may have run in part"`
	Reason  string    `json:"reason,omitempty" doc:"Why it has ended without an exit code"`
}

// Exec is an AppExec as it is stored.
type Exec struct {
	AppExec
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	Account string        `json:"account,omitempty"`
	Input   hostapi.Image `json:"input,omitzero"`  // a file beside the images
	Output  hostapi.Image `json:"output,omitzero"` // a file beside the images, see package execstream
}

// Put returns the op that stores the exec unless it has changed since it was read.
func (e *Exec) Put() fsm.Op { return Execs.Put(e.ID, *e, e.Stored) }

// Runs reports whether the command has not ended yet.
func (e *Exec) Runs() bool { return e.Ended.IsZero() }

// ReadExec returns an exec, or nil.
func ReadExec(v *fsm.View, id string) *Exec {
	o, _ := Execs.Object(v, id)
	e, known := Execs.Decode(o)
	if !known {
		return nil
	}
	e.Stored = o
	return &e
}

// ExecsOf returns the execs of an account, also those of apps that it no longer has.
func ExecsOf(v *fsm.View, account string) (all []Exec) {
	for _, e := range Execs.Each(execsByAccount.Objects(v, account)) {
		all = append(all, e)
	}
	return all
}

func (c *Catalog) readExecs(v *fsm.View) {
	c.Execs = map[string][]*Exec{}
	for o, e := range Execs.All(v) {
		e.Stored = o
		c.Execs[e.Place] = append(c.Execs[e.Place], &e)
	}
}
