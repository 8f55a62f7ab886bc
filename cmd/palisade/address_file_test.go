package main

import (
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/apitest"
)

func TestSyncAndBulkReadTheFilesOfLists(t *testing.T) {
	const plain = "203.0.113.0/25\n203.0.113.200\n"
	var packed strings.Builder
	z := gzip.NewWriter(&packed)
	fmt.Fprint(z, plain)
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	f := apitest.New(t)
	socket, _ := listen(t, f)
	for name, content := range map[string]string{
		"plain":     plain,
		"gzip":      packed.String(),
		"titles":    "Attackers of December\nExported: 2026-12-29\n\n" + plain,
		"csv":       "Attackers of December,\n,\nseen,ip\nmonday,203.0.113.0/25\nfriday,203.0.113.200\n",
		"header":    "Attacker,Seen\n203.0.113.0/25,monday\n203.0.113.200,friday\n",
		"comments":  "; a feed\n203.0.113.0/25 ; S1\n203.0.113.200 ; S2\n",
		"code-page": "# M\xfcller\n" + plain,
		"ranges":    "first,last\n203.0.113.0,203.0.113.127\n203.0.113.200,203.0.113.200\n",
		"p2p":       "Some net:203.0.113.0-203.0.113.127\nA host:203.0.113.200-203.0.113.200\n",
		"json":      `{"prefixes":["203.0.113.0/25","203.0.113.200"]}`,
		"jsonl":     `{"cidr":"203.0.113.0/25"}` + "\n" + `{"cidr":"203.0.113.200"}`,
		"ipset":     "create s hash:net\nadd s 203.0.113.0/25\nadd s 203.0.113.200/31\nadd s 203.0.113.201 nomatch\n",
		"nft":       "table ip t {\n\tset s {\n\t\ttype ipv4_addr\n\t\telements = { 203.0.113.0/25,\n 203.0.113.200 }\n\t}\n}\n",
		"mikrotik":  "# export\n/ip firewall address-list\nadd address=203.0.113.0/25 list=s\nadd address=203.0.113.200 list=s\n",
	} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if refused := command(t, "--socket", socket, "list", "put", name, file); refused != "" {
			t.Errorf("%s is not a list: %s", name, refused)
		}
		for _, verb := range []string{"sync", "bulk"} {
			refused := command(t, "--socket", socket, "block", verb, file, "--reason", verb+name)
			var blocked []string
			for b := range f.View().Blocks("") {
				if b.Reason == verb+name {
					blocked = append(blocked, b.Target.Prefix.String())
				}
			}
			if refused != "" || !slices.Equal(blocked, []string{"203.0.113.0/25", "203.0.113.200/32"}) {
				t.Errorf("%s of %s blocks %v: %s", verb, name, blocked, refused)
			}
		}
	}
}
