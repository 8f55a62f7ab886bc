package certs

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

// Renewer renews two certificates: the one that identifies this node to its peers, and the one of its API. It renews them after two thirds
// of their lifetime, and soon after the fleet gets a new authority.
type Renewer struct {
	Options
	check time.Duration // longest time between two checks

	failures int  // failed attempts in a row
	delayed  bool // whether the random delay after a change of the authority was applied
}

// Options are what a Renewer needs of the node.
type Options struct {
	Store   *fsm.Store
	Cluster Cluster
	// API is the certificate to renew for the API; nil if the administrator maintains it.
	API *Fleet
	// Names returns the names and addresses by which clients may call the API.
	Names func() ([]string, []netip.Addr)
	// AuthorityFile receives the certificates of all trusted authorities, for clients of the API; "": no file.
	AuthorityFile string
	Logger        *slog.Logger
}

// NewRenewer returns a Renewer that is not running yet.
func NewRenewer(o Options) *Renewer {
	return &Renewer{Options: o, check: time.Minute}
}

// Cluster is the part of package cluster that a Renewer needs.
type Cluster interface {
	Certificate() pki.Member
	AuthorityChanged() bool
	Renew(ctx context.Context) error
	Reload() (bool, error)
	ServingCertificate(ctx context.Context, request []byte, names []string, addrs []netip.Addr) ([][]byte, error)
}

const (
	tryTimeout = 30 * time.Second // for one attempt
	retryMin   = time.Second      // after the first failure; doubled after each further one
	retryMax   = 5 * time.Minute
	// After a change of the authority, a node waits for a random time, so that not all nodes ask the leader at once: at most spreadEach
	// times the number of members, and at most spreadMost.
	spreadEach = 20 * time.Millisecond
	spreadMost = 30 * time.Second
)

// Run renews certificates until ctx ends.
func (r *Renewer) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		index := r.Store.View().Index()
		pause := r.tend(ctx)
		if time.Now().Before(r.Cluster.Certificate().NotAfter) {
			r.await(ctx, index, pause)
		} else {
			r.awaitCertificate(ctx, pause)
		}
	}
	return nil
}

// tend renews the certificates that are due, and returns the time until the next check.
func (r *Renewer) tend(ctx context.Context) time.Duration {
	f, ok := r.Store.View().Fleet()
	if !ok {
		return retryMin // the node is still replaying its log
	}
	if err := r.keepAuthorities(f); err != nil {
		r.Logger.Warn("the file with the fleet's authorities can't be written", "file", r.AuthorityFile, "err", err)
	}
	reason := r.due()
	if reason == "" {
		r.delayed = false
	}
	if reason == authorityChanged && !r.delayed {
		r.delayed = true
		return max(time.Millisecond, r.spread())
	}
	var err error
	if reason != "" {
		r.Logger.Debug("renewing this node's certificate", "why", reason)
		try, cancel := context.WithTimeout(ctx, tryTimeout)
		err = r.Cluster.Renew(try)
		cancel()
	}
	err = errors.Join(err, r.serve(ctx, f))
	if err == nil {
		r.failures = 0
		return r.untilDue()
	}
	pause := loop.Doubled(retryMin, r.failures, retryMax)
	r.failures++
	r.report(ctx, err, pause)
	return pause
}

const (
	authorityChanged = "the fleet has a new CA"
	notYetValid      = "it was signed while the clock was ahead"
)

func (r *Renewer) due() string {
	if !time.Now().Before(r.Cluster.Certificate().RenewAt()) {
		return "it ends soon"
	}
	if time.Now().Before(r.Cluster.Certificate().NotBefore) {
		return notYetValid
	}
	if r.Cluster.AuthorityChanged() {
		return authorityChanged
	}
	return ""
}

// keepAuthorities updates the file with the certificates of the trusted authorities.
func (r *Renewer) keepAuthorities(f *fsm.Fleet) error {
	if r.AuthorityFile == "" {
		return nil
	}
	var trusted [][]byte
	for _, ca := range f.CAs {
		trusted = append(trusted, ca.Certificate)
	}
	text := pki.EncodeChain(trusted)
	if present, err := os.ReadFile(r.AuthorityFile); err == nil && bytes.Equal(present, text) {
		return nil
	}
	return files.ReplaceBytes(r.AuthorityFile, text)
}

// serve requests a certificate for the API if it needs a new one.
func (r *Renewer) serve(ctx context.Context, f *fsm.Fleet) error {
	if r.API == nil {
		return nil
	}
	ca, _ := f.CurrentCA()
	names, addrs := r.Names()
	reason := r.API.due(time.Now(), ca.ID, names, addrs)
	if reason == "" {
		return nil
	}
	request, err := pki.Request(r.API.key)
	if err != nil {
		return err
	}
	try, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	chain, err := r.Cluster.ServingCertificate(try, request, names, addrs)
	if err != nil {
		return err
	}
	if err := r.API.put(chain, wanted(names, addrs)); err != nil {
		return err
	}
	r.Logger.Info("the API has a new certificate", "why", reason, "until", r.API.cur.Load().Leaf.NotAfter)
	return nil
}

// report logs a failure. The less time the node's certificate has left, the higher is the level.
func (r *Renewer) report(ctx context.Context, err error, pause time.Duration) {
	if ctx.Err() != nil {
		return
	}
	m := r.Cluster.Certificate()
	left := time.Until(m.NotAfter)
	level, msg := slog.LevelWarn, "a certificate can't be renewed now"
	switch {
	case r.failures == 1 && left > 0:
		level = slog.LevelInfo // usual while there is no leader, for example at the start
	case left <= 0:
		level, msg = slog.LevelError, "this node's certificate has expired; the kernel keeps enforcing. If the whole fleet was off when it expired, "+
			"it is renewed as soon as there is a leader. Else \"palisade join-token create --node ID --again\" on a member, and \"palisade join\" here with that token, give it a new one"
	case left < m.NotAfter.Sub(m.NotBefore)/6:
		level, msg = slog.LevelError, "this node's certificate can't be renewed and expires soon: then its peers refuse it"
	}
	r.Logger.Log(ctx, level, msg, "err", err, "until", m.NotAfter, "again_in", pause)
}

// untilDue returns the time until the next renewal, at most r.check.
func (r *Renewer) untilDue() time.Duration {
	at := r.Cluster.Certificate().RenewAt()
	if r.API != nil {
		if cert := r.API.cur.Load(); cert != nil {
			if t := pki.RenewAt(cert.Leaf.NotBefore, cert.Leaf.NotAfter); t.Before(at) {
				at = t
			}
		}
	}
	if left := time.Until(at); left > 0 {
		return min(left, r.check)
	}
	return r.check // this node's clock is far ahead, so the new certificate is due already. Without a pause, it would renew all the time
}

// spread returns this node's random delay after a change of the authority.
func (r *Renewer) spread() time.Duration {
	members := 0
	for range r.Store.View().Members() {
		members++
	}
	longest := min(time.Duration(members)*spreadEach, spreadMost)
	return time.Duration(rand.Int64N(int64(longest) + 1))
}

// await returns after the pause. If the last attempt succeeded, it returns earlier when the state has a change of the fleet's keys that is
// newer than the log index.
func (r *Renewer) await(ctx context.Context, index uint64, pause time.Duration) {
	wait, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	for w := r.Store.Watch(index); ; {
		_, events, err := w.Next(wait)
		if err != nil { // the pause is over, or the change feed has a gap
			return
		}
		for i := range events {
			if events[i].Fleet != nil && r.failures == 0 {
				return
			}
		}
	}
}

// awaitCertificate returns after the pause, or when "palisade join" has written a new certificate to the disk. A node whose certificate has
// expired can't request one itself.
func (r *Renewer) awaitCertificate(ctx context.Context, pause time.Duration) {
	for end := time.Now().Add(pause); time.Now().Before(end); {
		if !loop.Sleep(ctx, min(retryMin, pause)) {
			return
		}
		changed, err := r.Cluster.Reload()
		if err != nil {
			r.Logger.Error("the certificate on the disk can't be used", "err", err)
			return
		}
		if changed {
			r.failures = 0
			return
		}
	}
}
