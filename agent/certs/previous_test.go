package certs

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/pki"
)

func TestTheChainKeepsThePreviousCA(t *testing.T) {
	const fleet = "0123456789abcdef"
	c, err := NewFleet(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	first, _ := pki.NewAuthority(fleet, time.Now())
	second, _ := first.Next(fleet, time.Now())
	third, _ := second.Next(fleet, time.Now())
	request, _ := pki.Request(c.key)
	for i, a := range []*pki.Authority{first, first, second, second, third} {
		leaf, err := a.IssueServing(request, pki.ServingTerms{Node: "n1", Names: []string{"localhost"}}, time.Now())
		if err == nil {
			err = c.put(a.Chain(leaf), nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		chain := c.cur.Load().Certificate
		hasFirst := slices.ContainsFunc(chain, func(der []byte) bool { return slices.Equal(der, first.Certificate()) })
		if hasFirst != (a != third) || len(chain) != []int{2, 2, 4, 4, 4}[i] {
			t.Errorf("chain %d has %d certificates; the first CA among them: %v", i, len(chain), hasFirst)
		}
	}
}
