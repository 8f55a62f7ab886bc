package test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/node/backup"
)

// TestBillsSurviveADowngradeAndDamage lets the last release and this one write the same ledger in turns. Once the upgrade is final,
// it damages the ledgers of two nodes. The bills must always have what the receiver has counted.
//
//test:upgrade it runs the last release
func TestBillsSurviveADowngradeAndDamage(t *testing.T) {
	t.Parallel()
	old := lastRelease(t)
	b := &billedFleet{
		lab: newLab(t, fleet.Options{GuestsPerNode: 1, Binary: old}), t: t, random: rand.New(rand.NewPCG(*billsSeed, 0)),
		received: map[string]int64{},
	}
	built, err := shared.Binaries()
	b.must(err)
	b.setUp()
	for _, binary := range []string{built.Palisade, old} {
		b.replace(t, "node-2", binary)
		b.send()
		b.awaitReplicas()
		b.compare("with " + binary + " on node-2")
	}
	b.replaceTogether(t, b.nodes, built.Palisade)
	b.Eventually(t, "the upgrade is final", func() error {
		_, err := b.Palisade(t.Context(), "upgrade", "finish")
		return err
	})
	b.send()
	b.awaitReplicas()
	b.compare("after the second upgrade")

	b.damage("node-2", func(page []byte) []byte {
		return regexp.MustCompile(`("out": )(\d)`).ReplaceAll(page, []byte("${1}9$2"))
	})
	b.awaitReplicas()
	b.damage("node-3", func(page []byte) []byte { return page[:len(page)/2] })
	b.awaitReplicas()
	b.compare("after the damage")
}

// awaitReplicas makes a backup, for which all nodes save their ledgers. Then it waits until each page has two equal replicas.
func (b *billedFleet) awaitReplicas() {
	key, err := backup.NewCourier()
	b.must(err)
	b.command(": whole", "backup", "--out", filepath.Join(b.Dir(), "fleet.age"), "--recipient", key.Recipient())
	b.Eventually(b.t, "all pages are replicated", func() (wrong error) {
		for _, node := range b.nodes {
			for _, path := range b.pagesOf(node) {
				page, err := os.ReadFile(path)
				replicas, _ := filepath.Glob(b.dataOf("node-*", "copies", "public-traffic", "@"+node, filepath.Base(path)+"@*"))
				replicas = slices.DeleteFunc(replicas, func(replica string) bool {
					data, _ := os.ReadFile(replica)
					return !bytes.Equal(data, page)
				})
				wrong = errors.Join(wrong, err, errorUnless(len(replicas) == 2, fmt.Sprint(path, " equals ", replicas)))
			}
		}
		return wrong
	})
}

func (b *billedFleet) pagesOf(node string) []string {
	pages, err := filepath.Glob(b.dataOf(node, "public-traffic", "2*.json"))
	b.must(errors.Join(err, errorUnless(len(pages) > 0, node+" has no ledger")))
	return pages
}

// damage changes all pages of a node while its agent is down. They get new file times, as after a copy from a failing disk.
func (b *billedFleet) damage(node string, change func(page []byte) []byte) {
	b.kill(b.t, node)
	changed := false
	for _, path := range b.pagesOf(node) {
		page, err := os.ReadFile(path)
		b.must(errors.Join(err, os.WriteFile(path, change(page), 0o600)))
		changed = changed || !bytes.Equal(page, change(page))
	}
	b.must(errorUnless(changed, "nothing was damaged"))
	b.send() // this is lost unless the agent repairs the page before it goes on counting
	b.startAgents(node)
}
