package identity

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
)

// The node that opens a raft connection first proves that it has the seal key, by a MAC over the TLS session. Raft can rewrite the log of
// the receiver, so a stolen non-voter must not be able to open such a connection.
//
// The receiver can't decide by its own list of voters alone, because that list may be too old to contain the fleet's leader. If the
// receiver is needed for a majority, refusing that leader would stop the fleet for good. Only voters have the seal key. The seal key also
// decrypts the authority's private key, so a thief who has it could sign any identity anyway.
const proofBytes = sha256.Size

// SendProof proves to the receiver that this node has the seal key. A node without it sends zeros.
func (i *Identity) SendProof(ctx context.Context, conn *tls.Conn) error {
	p, err := proof(conn, i.SealKey())
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })()
	_, err = conn.Write(p)
	return err
}

// ReadProof reports whether the dialer has proven that it has the seal key. It returns false if this node has no key to compare with.
func (i *Identity) ReadProof(ctx context.Context, conn *tls.Conn) (bool, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })()
	got := make([]byte, proofBytes)
	if _, err := io.ReadFull(conn, got); err != nil {
		return false, err
	}
	for _, key := range i.SealKeys() { // the leader may have a key that is only staged here
		want, err := proof(conn, key)
		if err != nil {
			return false, err
		}
		if hmac.Equal(got, want) {
			return true, nil
		}
	}
	return false, nil
}

func proof(conn *tls.Conn, key []byte) ([]byte, error) {
	if key == nil {
		return make([]byte, proofBytes), nil
	}
	cs := conn.ConnectionState()
	bound, err := cs.ExportKeyingMaterial("EXPORTER-palisade-voter", nil, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("bind the proof to the connection: %w", err)
	}
	mac := hmac.New(sha256.New, key)
	_, _ = mac.Write(bound) // never fails
	return mac.Sum(nil), nil
}
