package schema

import "testing"

func TestSkimCase(t *testing.T) {
	type (
		choice any
		first  struct {
			Number uint64 `pb:"1"`
			Text   string `pb:"2"`
			Later  string `pb:"9"`
		}
		second struct {
			Number uint64 `pb:"1"`
		}
	)
	s := New()
	Cases[choice](s, map[Number]any{1: first{}, 2: second{}})
	b, err := AppendCase[choice](s, nil, &first{Number: 7, Text: "text", Later: "ignored"})
	if err != nil {
		t.Fatal(err)
	}
	var f [3]Raw
	if !SkimCase[choice](s, b, new(first), f[:]) || f[1].Number != 7 || string(f[2].Bytes) != "text" {
		t.Errorf("fields: %+v", f)
	}
	if SkimCase[choice](s, b, new(second), f[:]) {
		t.Error("another type is accepted")
	}
	for name, wrong := range map[string][]byte{
		"cut off": b[:len(b)-1], "followed by more": append(b, b...), "unknown case": {3<<3 | 2, 0}, "broken inside": {1<<3 | 2, 1, 1 << 3},
	} {
		if SkimCase[choice](s, wrong, new(first), f[:]) {
			t.Errorf("%s: accepted", name)
		}
	}
}
