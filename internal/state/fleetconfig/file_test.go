package fleetconfig

import (
	"encoding/binary"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestEncodingsGiveTheSameValuesAndLines(t *testing.T) {
	const plain = "[a.'b.c']\nnote = '''я\ny'''\n[[a.d.steps]]\n[[a.d.steps]]\non = [\n'x',\n'y']\n"
	windows := "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n")
	little, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	big, _ := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune(windows)))
	for _, content := range []string{plain, windows, string(little), string(big)} {
		f, err := Read("f", strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		if got := string(f.Sections["a"]); got != `{"b.c":{"note":"я\ny"},"d":{"steps":[{},{"on":["x","y"]}]}}` {
			t.Errorf("%q gives %s", content, got)
		}
		for path, want := range map[string]string{
			"a.b.c.note": "f:2", "a.b.c.missing": "f:1", "a.d.steps[1].kind": "f:5", "a.d.steps[1].on[1]": "f:8", "a.other": "f",
		} {
			if got := f.Locate(path); got != want+": "+path {
				t.Errorf("%s, want %s", got, want)
			}
		}
	}
}

func TestUnreadableFilesNameTheLine(t *testing.T) {
	t.Setenv("EMPTY", "")
	for _, line := range []string{
		"x = ", "[a]", "k = 2", "k.sub = 2", "x = nan", "<<<<<<< HEAD", `x = "SECRET`, "x.file = 'missing'", "x.file = '/dev/null'",
		"x.file = '/dev/zero'", "x.env = 'NOT_SET_ANYWHERE'", "x = { env = 'EMPTY', default = 'd' }", "x = { env = 'PATH', other = 'd' }",
	} {
		_, err := Read("f", strings.NewReader("[a]\nk = 1\n"+line+"\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "f:3: ") || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAnExportIsReadBack(t *testing.T) {
	export := ConfigExport{
		Config: map[string]json.RawMessage{"s": json.RawMessage(
			`{"a.b":{"url":"xxxxx","text":"\"\\\n\r\t\u001b\u202e😀","n":9007199254740993},"a_b":{"url":"xxxxx","list":[{},{"x":0.5}]}}`)},
		Tables: []ConfigTable{{Section: "s", Name: "a.b", Secrets: []string{"url"}}, {Section: "s", Name: "a_b", Secrets: []string{"url"}}},
	}
	written := export.TOML()
	f, err := Read("f", strings.NewReader(written))
	if err != nil || !reflect.DeepEqual(ValuesOf(f.Sections), ValuesOf(export.Config)) {
		t.Errorf("%v:\n%s", err, written)
	}
	if strings.Count(written, `"PALISADE_S_A_B_URL"`) != 1 {
		t.Errorf("each secret needs its own variable:\n%s", written)
	}
}
