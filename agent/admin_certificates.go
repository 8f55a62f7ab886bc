package agent

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/certs"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	certificateCheckEvery = 10 * time.Second
	longestExpiryNotice   = 30 * 24 * time.Hour
)

// adminCertificates has the condition of the certificates that the config names.
type adminCertificates struct {
	status sync.Map // a certificateStatus for each key of the config
}

type certificateStatus struct {
	inUse *x509.Certificate
	err   error // why the files can't be used now
}

// certificate returns a certificate in files, and has them checked even while no client calls.
func (w *wiring) certificate(section, cert, key string) *certs.File {
	file, name := certs.NewFile(w.log.With("room", section), cert, key), section+".tls_cert"
	w.optional.add(name, func(context.Context) error {
		_, err := file.Status()
		return err
	})
	w.plan.add(stageAPI, name, func(ctx context.Context) error {
		for running := true; running; running = loop.SleepUntilTick(ctx, certificateCheckEvery) {
			w.certificates.check(name, file)
		}
		return nil
	})
	return file
}

func (a *adminCertificates) check(name string, file *certs.File) {
	if inUse, err := file.Status(); inUse != nil { // until then, start_incomplete has the error
		a.status.Store(name, certificateStatus{inUse, err})
	}
}

func (a *adminCertificates) problems() []feature.Problem {
	return []feature.Problem{{
		Code: "tls_cert_expiring", Severity: fsm.Warning, Look: a.describe(certificateStatus.expiry),
		Advice: "Renew the certificate, and replace its files. The agent needs no restart.",
	}, {
		Code: "tls_cert_unreadable", Severity: fsm.Warning, Look: a.describe(certificateStatus.failure),
		After:  2 * certificateCheckEvery, // a renewal replaces the two files one after the other
		Advice: "The previous certificate stays in use until the agent restarts. Make sure that the files match, and that the user palisade can read them.",
	}}
}

func (a *adminCertificates) describe(one func(certificateStatus, time.Time) string) func(time.Time) string {
	return func(now time.Time) string {
		var lines []string
		for name, status := range a.status.Range {
			if problem := one(status.(certificateStatus), now); problem != "" {
				lines = append(lines, fmt.Sprintf("the certificate in %s %s", name, problem))
			}
		}
		slices.Sort(lines)
		return strings.Join(lines, "; ")
	}
}

// expiry warns in the last fifth of the lifetime. ACME clients renew when a third is left, so a working renewal causes no warning.
func (s certificateStatus) expiry(now time.Time) string {
	end := s.inUse.NotAfter
	if end.Sub(now) > min(longestExpiryNotice, end.Sub(s.inUse.NotBefore)/5) {
		return ""
	}
	verb := "expires"
	if now.After(end) {
		verb = "expired"
	}
	return verb + " at " + end.UTC().Format("2006-01-02 15:04 UTC")
}

func (s certificateStatus) failure(time.Time) string {
	if s.err == nil {
		return ""
	}
	return "can't be read again: " + s.err.Error()
}
