package pki

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// ErrEpoch is the error of VerifyEpoch for a proof that no trusted authority has signed.
var ErrEpoch = errors.New("no trusted authority has signed for this epoch")

// EpochProof proves, by the signature of the fleet's authority, that the fleet continues from Node under Epoch. A member that sees this
// proof sets aside its logs of earlier epochs. A certificate of a node is not enough for that: with one stolen node, an attacker could
// make all others drop their logs.
type EpochProof struct {
	Epoch     uint64 `json:"epoch"`
	Node      string `json:"node"`
	Signature []byte `json:"signature"`
}

// SignEpoch signs that a fleet continues from a node under an epoch.
func (a *Authority) SignEpoch(fleet string, epoch uint64, node string) (*EpochProof, error) {
	hash := Digest("palisade epoch 1", epoch, fleet, node)
	signature, err := ecdsa.SignASN1(rand.Reader, a.key, hash[:])
	if err != nil {
		return nil, fmt.Errorf("sign an epoch: %w", err)
	}
	return &EpochProof{Epoch: epoch, Node: node, Signature: signature}, nil
}

// VerifyEpoch returns ErrEpoch unless a trusted authority of the fleet has signed the proof.
func (t Trust) VerifyEpoch(p *EpochProof) error {
	hash := Digest("palisade epoch 1", p.Epoch, t.Fleet, p.Node)
	for _, c := range t.Authorities {
		if key, ok := c.PublicKey.(*ecdsa.PublicKey); ok && ecdsa.VerifyASN1(key, hash[:], p.Signature) {
			return nil
		}
	}
	return ErrEpoch
}

// WithNext returns t with one more authority, if cross is a cross certificate in DER that a trusted authority has signed. Otherwise it
// returns t. A node that has missed a rotation needs it for VerifyEpoch.
func (t Trust) WithNext(cross []byte) Trust {
	next, err := x509.ParseCertificate(cross)
	signed := func(c *x509.Certificate) bool { return next.CheckSignatureFrom(c) == nil }
	if err == nil && next.IsCA && slices.ContainsFunc(t.Authorities, signed) {
		t.Authorities = append(slices.Clone(t.Authorities), next)
	}
	return t
}

// Digest returns the hash of a statement that is to be signed. A signature of a statement can't be used as that of a certificate, because a
// certificate begins with another byte than the kind. The length of each part is hashed before the part. Otherwise "ab" and "c" would have
// the same hash as "a" and "bc".
func Digest(kind string, number uint64, parts ...string) [32]byte {
	text := []byte(kind + "\x00")
	for _, part := range parts {
		text = binary.BigEndian.AppendUint64(text, uint64(len(part)))
		text = append(text, part...)
	}
	return sha256.Sum256(binary.BigEndian.AppendUint64(text, number))
}
