package table

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

func TestCut(t *testing.T) {
	t.Parallel()
	const below = "\nnext,\"row\"\n"
	for row, want := range map[string][]string{
		``:                            {""},
		` a , b,`:                     {"a", "b", ""},
		`"a, b", "c ""d"""`:           {"a, b", `c "d"`},
		"\"a\nb\",c":                  {"a\nb", "c"},
		"\"a\r\nb\",c\r":              {"a\nb", "c"},
		"\"a, b\" ,\"c\"\u00a0":       {"a, b", "c"},
		`5" disk,"a, b",7" disk`:      {`5" disk`, "a, b", `7" disk`},
		`"Example" Ltd,"a, b"`:        {`"Example" Ltd`, "a, b"},
		`""Example"" Ltd,"a, ""b"""`:  {`"Example" Ltd`, `a, "b"`},
		"\"a,\nb\",\"\"Ex\"\" Ltd":    {"a,\nb", `"Ex" Ltd`},
		"5\" disk, \"a\nb\" ,c":       {`5" disk`, "a\nb", "c"},
		"5\" disk,\"a \"\"b\"\"\nc\"": {`5" disk`, "a \"b\"\nc"},
		`a,"not closed,b`:             {"a", `"not closed`, "b"},
		`"not closed,b,"but, this",c`: {`"not closed`, "b", "but, this", "c"},
	} {
		for _, s := range []string{row, row + below} {
			if got, end := Cut(nil, s, ','); !slices.Equal(got, want) || end != len(row) || RowEnd(s, ',') != end {
				t.Errorf("%q: %q up to %d, want %q up to %d", s, got, end, want, len(row))
			}
		}
	}
	if end := RowEnd("\"a\nb\""+strings.Repeat(",", maxRecordBytes), ','); end != len(`"a`) {
		t.Errorf("a row that is too long ends at %d", end)
	}
	if got := Split(nil, "\t\"a\"\t\t \"b\"", '\t'); !slices.Equal(got, []string{"", "a", "", "b"}) {
		t.Errorf("empty cells between tabs: %q", got)
	}
}

func TestMayContinue(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{"a\tb": false, "a\t\"b\"\tc": false, "a\t\"b": true, "a\t \"b": true, `"a ""b`: true} {
		if got := MayContinue(line, '\t'); got != want {
			t.Errorf("%q: %t", line, got)
		}
	}
}

func TestWrittenRowsAreReadBack(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		separator := rapid.SampledFrom([]byte(Separators)).Draw(t, "separator")
		cell := rapid.StringMatching(`([a",;|]([a",;|\t\n ]{0,5}[a",;|])?)?`)
		want := rapid.SliceOfN(rapid.SliceOfN(cell, 1, 4), 1, 4).Draw(t, "rows")
		var file strings.Builder
		w := csv.NewWriter(&file)
		w.Comma = rune(separator)
		if err := w.WriteAll(want); err != nil {
			t.Fatal(err)
		}
		var got [][]string
		for row := range Rows(file.String(), separator) {
			got = append(got, Split(nil, row, separator))
		}
		if !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("%q became %q", file.String(), got)
		}
	})
}
