package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// A common name has at most 64 bytes, and an id up to 255. So peerOf must return the id that the handshake has checked, not the common
// name. Otherwise, a node whose id begins with the complete id of another node could be taken for that node.
func TestACallerIsKnownByItsWholeID(t *testing.T) {
	a, err := pki.NewAuthority("0123456789abcdef", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	victim := strings.Repeat("v", 64)
	for _, id := range []string{"n1", victim, victim + "2", strings.Repeat("x", 255)} {
		key, err := pki.NewKey()
		if err != nil {
			t.Fatal(err)
		}
		request, err := pki.Request(key)
		if err != nil {
			t.Fatal(err)
		}
		der, err := a.IssueNode(request, pki.NodeTerms{Fleet: "0123456789abcdef", Node: id, Serial: 7}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		if got := peerOf(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}); got != id {
			t.Errorf("node %q is taken for %q", id, got)
		}
	}
	if got := peerOf(&tls.ConnectionState{}); got != "" {
		t.Errorf("a caller without a certificate is taken for node %q", got)
	}
}

// TestOutcomesStayWhatTheyAreBetweenPeers checks that an unknown outcome on the leader is still an unknown outcome on the node that
// forwarded the write.
func TestOutcomesStayWhatTheyAreBetweenPeers(t *testing.T) {
	all := []error{fsm.ErrUnknown, fsm.ErrUnavailable, errors.New("the disk is full")}
	for _, err := range all {
		got := errorOf(statusOf(fmt.Errorf("rotate: %w", err)), err.Error())
		for _, other := range all[:2] {
			if errors.Is(got, other) != errors.Is(err, other) {
				t.Errorf("%q comes back as %q", err, got)
			}
		}
	}
}

// A peer that had no time to read a call must not be reported as a fleet without a quorum.
func TestAPeersErrorKeepsItsText(t *testing.T) {
	for text, status := range map[string]int{
		"read the call: i/o timeout": statusOfBody(os.ErrDeadlineExceeded),
		fsm.ErrUnavailable.Error():   statusOf(fsm.ErrUnavailable),
		fsm.ErrUnknown.Error():       statusOf(fsm.ErrUnknown),
	} {
		if got := errorOf(status, text).Error(); got != text {
			t.Errorf("%q comes back as %q", text, got)
		}
	}
}

func TestOnlyALargeBodyIsTooLarge(t *testing.T) {
	for err, want := range map[error]int{
		&http.MaxBytesError{Limit: 1}: http.StatusRequestEntityTooLarge,
		os.ErrDeadlineExceeded:        http.StatusServiceUnavailable,
		io.ErrUnexpectedEOF:           http.StatusServiceUnavailable,
	} {
		if got := statusOfBody(err); got != want {
			t.Errorf("%v: %d, want %d", err, got, want)
		}
	}
}
