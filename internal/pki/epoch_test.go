package pki

import (
	"crypto/x509"
	"errors"
	"testing"
	"time"
)

func TestOnlyTheAuthorityBeginsAnEpoch(t *testing.T) {
	now := time.Now()
	authority := func(fleet string) (*Authority, *x509.Certificate) {
		a, err := NewAuthority(fleet, now)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := x509.ParseCertificate(a.Certificate())
		if err != nil {
			t.Fatal(err)
		}
		return a, cert
	}
	a, cert := authority("f1")
	other, otherCert := authority("f1")
	trust := Trust{Fleet: "f1", Authorities: []*x509.Certificate{otherCert, cert}}
	good, err := a.SignEpoch("f1", 2, "n1")
	if err != nil {
		t.Fatal(err)
	}
	if err := trust.VerifyEpoch(good); err != nil {
		t.Error(err)
	}
	foreign, _ := other.SignEpoch("f1", 2, "n1")
	signature := good.Signature
	last := len(signature) - 1
	for name, err := range map[string]error{
		"another epoch":        trust.VerifyEpoch(&EpochProof{3, "n1", signature}),
		"another node":         trust.VerifyEpoch(&EpochProof{2, "n2", signature}),
		"another fleet":        Trust{"f2", trust.Authorities}.VerifyEpoch(good),
		"moved boundary":       Trust{"f1n", trust.Authorities}.VerifyEpoch(&EpochProof{2, "1", signature}),
		"an unknown authority": Trust{"f1", []*x509.Certificate{cert}}.VerifyEpoch(foreign),
		"nobody's":             trust.VerifyEpoch(&EpochProof{2, "n1", nil}),
		"changed":              trust.VerifyEpoch(&EpochProof{2, "n1", append(signature[:last:last], signature[last]^1)}),
	} {
		if !errors.Is(err, ErrEpoch) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnEpochOfTheNextAuthority(t *testing.T) {
	valid := func(a *Authority, err error) *Authority {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	now := time.Now()
	first := valid(NewAuthority("f1", now))
	second := valid(first.Next("f1", now))
	third := valid(second.Next("f1", now))
	key, _ := NewKey()
	leaf, err := sign(&x509.Certificate{}, first.cert, &key.PublicKey, first.key)
	if err != nil {
		t.Fatal(err)
	}
	trust := Trust{Fleet: "f1", Authorities: []*x509.Certificate{first.cert}}
	for name, c := range map[string]struct {
		signer *Authority
		cross  []byte
		want   error
	}{
		"the next authority":        {second, second.Cross(), nil},
		"no cross certificate":      {second, nil, ErrEpoch},
		"a self-signed certificate": {second, second.Certificate(), ErrEpoch},
		"two rotations later":       {third, third.Cross(), ErrEpoch},
		"the key of a node":         {&Authority{key: key}, leaf.Raw, ErrEpoch},
	} {
		proof, _ := c.signer.SignEpoch("f1", 2, "n1")
		if err := trust.WithNext(c.cross).VerifyEpoch(proof); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
