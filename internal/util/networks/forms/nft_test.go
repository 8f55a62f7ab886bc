package forms

import (
	"bufio"
	"strings"
	"testing"
)

func TestOnlyAPlainSetOfNftIsRead(t *testing.T) {
	const set = `{"set":{"name":"b","type":"ipv4_addr","elem":["192.0.2.1"]}}`
	document := func(objects string) string { return `{"nftables":[{"metainfo":{"version":"1.0.6"}},` + objects + `]}` }
	rule := func(right string) string {
		return `{"rule":{"chain":"c","expr":[{"match":{"op":"==","right":` + right + `}},{"accept":null}]}}`
	}
	for _, c := range []struct{ name, text, refusal string }{
		{"with a port", document(`{"set":{"name":"b","elem":[{"concat":["192.0.2.1",25]}]}}`), "also has a port"},
		{"a prefix with a port", document(`{"set":{"name":"b","elem":[{"concat":[{"prefix":{"addr":"192.0.2.0","len":24}},25]}]}}`), "a port"},
		{"with a timeout", document(`{"set":{"name":"b","elem":[{"elem":{"val":{"concat":["192.0.2.1",25]},"timeout":9}}]}}`), "a port"},
		{"verdicts", document(`{"map":{"name":"m","map":"verdict","elem":[["192.0.2.1",{"accept":null}]]}}`), "is a map"},
		{"translations", document(`{"map":{"name":"m","map":"ipv4_addr","elem":[["192.0.2.1","10.0.0.1"]]}}`), "is a map"},
		{"added to a map", document(`{"add":{"element":{"name":"m","elem":[["192.0.2.1",{"accept":null}]]}}}`), "is a map"},
		{"a map as text", "table inet f {\n\tmap m {\n\t\telements = { 192.0.2.1 : accept,\n192.0.2.2 : drop }\n\t}\n}\n", "is a map"},
		{"only a rule", document(rule(`"198.51.100.1"`)), "has no address"},

		{"beside a rule's address", document(set + "," + rule(`"198.51.100.1"`)), ""},
		{"beside a rule's set", document(set + "," + rule(`{"set":["198.51.100.1",{"concat":["198.51.100.2",25]}]}`)), ""},
		{"beside a rule's prefix", document(set + "," + rule(`{"prefix":{"addr":"198.51.100.0","len":24}}`)), ""},
		{"a document of another program", `{"map":{"concat":["192.0.2.1"]}}`, ""},
	} {
		r, read := &record{}, Read
		if IsDocument(bufio.NewReader(strings.NewReader(c.text))) {
			read = ReadDocument
		}
		err := read(strings.NewReader(c.text), "", r)
		if c.refusal == "" && (err != nil || strings.Join(r.entries, " ") != "192.0.2.1/32") ||
			c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: it reads %v, with the error %v", c.name, r.entries, err)
		}
	}
}
