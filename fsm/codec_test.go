package fsm

import (
	"bytes"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm/internal/schema"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

func TestCommandsSurviveTheLog(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		text := rapid.String()
		want := Command{
			Time:  time.Unix(0, rapid.Int64Range(1, 1<<62).Draw(t, "time")).UTC(),
			Actor: text.Draw(t, "actor"), Key: text.Draw(t, "key"), Op: anyOp().Draw(t, "op"),
		}
		data, err := MarshalCommand(want)
		if err != nil {
			t.Fatal(err)
		}
		got, err := UnmarshalCommand(data)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}, netip.AddrPort{}),
			cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("(-written +read)\n%s", diff)
		}
		encoded, err := MarshalCommand(got)
		if err != nil || !bytes.Equal(encoded, data) {
			t.Fatalf("encoded to other bytes the second time: %v", err)
		}
	})
}

// anyOp returns random ops of every type, including those that Apply refuses. It needs no change for a new op or field.
func anyOp() *rapid.Generator[Op] {
	return rapid.Custom(func(t *rapid.T) Op {
		var op Op
		fill(t, "op", reflect.ValueOf(&op).Elem())
		return op
	})
}

// fill sets v, and all fields below it, to random values that can be encoded.
func fill(t *rapid.T, name string, v reflect.Value) {
	switch value := v.Addr().Interface().(type) {
	case *time.Time:
		*value = schema.Time(rapid.Int64Range(0, 1<<62).Draw(t, name))
		return
	case *netip.Addr:
		*value = anyAddr(t, name)
		return
	case *netip.AddrPort:
		if rapid.Bool().Draw(t, name) {
			*value = netip.AddrPortFrom(anyAddr(t, name), rapid.Uint16().Draw(t, name))
		}
		return
	case *netip.Prefix:
		if a := anyAddr(t, name); rapid.Bool().Draw(t, name) {
			*value = netip.PrefixFrom(a, rapid.IntRange(0, a.BitLen()).Draw(t, name)) // also with host bits set
		}
		return
	case *[]Op:
		*value = rapid.SliceOfN(anyOp().Filter(func(op Op) bool { _, nested := op.(Batch); return !nested }), 1, 4).Draw(t, name)
		return
	case *Op:
		all := ops()
		op := reflect.New(reflect.TypeOf(all[rapid.SampledFrom(slices.Sorted(maps.Keys(all))).Draw(t, name)])).Elem()
		fill(t, name, op)
		v.Set(op)
		return
	}
	if known, ok := vocabularies()[v.Type()]; ok {
		v.SetString(rapid.SampledFrom(append(known, "")).Draw(t, name))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f, field := v.Type().Field(i), v.Field(i)
			if !f.IsExported() {
				continue
			}
			if f.Tag.Get("pb") != "" {
				fill(t, f.Name, field)
			}
			if strings.HasSuffix(f.Tag.Get("pb"), ",required") && field.IsZero() {
				field.SetString(vocabularies()[f.Type][0])
			}
		}
	case reflect.Pointer:
		if rapid.Bool().Draw(t, name) {
			v.Set(reflect.New(v.Type().Elem()))
			fill(t, name, v.Elem())
		}
	case reflect.Slice:
		n := rapid.IntRange(0, 3).Draw(t, name)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			fill(t, name, v.Index(i))
		}
	case reflect.String:
		v.SetString(rapid.String().Draw(t, name))
	case reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, name))
	case reflect.Int, reflect.Int64:
		v.SetInt(rapid.Int64().Draw(t, name))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(rapid.Uint64().Draw(t, name) >> (64 - v.Type().Bits()))
	default:
		t.Fatalf("%s has the type %s", name, v.Type())
	}
}

func anyAddr(t *rapid.T, name string) netip.Addr {
	b := rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, name)
	if rapid.Bool().Draw(t, name) {
		return netip.AddrFrom4([4]byte(b[:4]))
	}
	return netip.AddrFrom16([16]byte(b)).Unmap()
}

// vocabularies returns the possible values of each type that has a fixed set of them, such as Kind.
func vocabularies() map[reflect.Type][]string {
	all := map[reflect.Type][]string{}
	for _, words := range []any{kinds(), directions(), phases(), migrationPhases(), antiSpoofingModes(), addressUses(), nodeStates(),
		caStates(),
		gossipKeyStates(), epochHows(), Scopes()} {
		list := reflect.ValueOf(words)
		for i := range list.Len() {
			all[list.Type().Elem()] = append(all[list.Type().Elem()], list.Index(i).String())
		}
	}
	return all
}

func TestParsePrefix(t *testing.T) {
	for in, want := range map[string]string{
		"198.51.100.7":             "198.51.100.7/32",
		"198.51.100.0/24":          "198.51.100.0/24",
		"2001:db8::1":              "2001:db8::1/128",
		"2001:DB8::/32":            "2001:db8::/32",
		"::ffff:198.51.100.7":      "198.51.100.7/32",
		"::ffff:198.51.100.0/120":  "198.51.100.0/24",
		"0.0.0.0/0":                "0.0.0.0/0", // Apply refuses this width, not the parser
		"198.51.100.7/32":          "198.51.100.7/32",
		"2001:db8:0:0:0:0:0:0/128": "2001:db8::/128",
	} {
		if got, refused := ParsePrefix("f", in); refused != nil || got.String() != want {
			t.Errorf("%s: got %s, %v", in, got, refused)
		}
	}
	for in, problem := range map[string]string{
		"":                    "not a valid IPv4 or IPv6",
		"web":                 "not a valid IPv4 or IPv6",
		"198.51.100":          "not a valid IPv4 or IPv6",
		"198.51.100.7/33":     "not a valid IPv4 or IPv6",
		"198.51.100.07":       "not a valid IPv4 or IPv6",
		" 198.51.100.7":       "not a valid IPv4 or IPv6", //nolint:gocritic // the space is the case
		"198.51.100.7-9":      "not a valid IPv4 or IPv6",
		"198.51.100.7/24":     "198.51.100.0/24",
		"2001:db8::1/64":      "2001:db8::/64",
		"fe80::1%eth0":        "zone",
		"fe80::%eth0/64":      "zone",
		"::ffff:10.0.0.0/90":  "IPv4-mapped",
		"::ffff:10.0.0.1/104": "10.0.0.0/8",
		"\x1b[2J":             `\x1b[2J`,
	} {
		_, refused := ParsePrefix("f", in)
		if refused == nil || refused.Code != CodeInvalid || refused.Field != "f" || !bytes.Contains([]byte(refused.Detail), []byte(problem)) {
			t.Errorf("%q: got %v, want %q in it", in, refused, problem)
		}
	}
}

func TestBlockIDs(t *testing.T) {
	for _, n := range []uint64{1, 17, 1<<64 - 1} {
		if got, ok := ParseBlockID(FormatBlockID(n)); !ok || got != n {
			t.Errorf("%d became %d", n, got)
		}
	}
	for _, id := range []string{"", "b", "b0", "b01", "17", "B17", "b-1", "b+1", "b1x", "b18446744073709551616"} {
		if n, ok := ParseBlockID(id); ok {
			t.Errorf("%q is read as %d", id, n)
		}
	}
}

func TestTargetString(t *testing.T) {
	for want, target := range map[string]Target{
		"v1": {VM: "v1"}, "198.51.100.7": {Prefix: prefix("198.51.100.7/32")},
		"2001:db8::/32": {Prefix: prefix("2001:db8::/32")}, "": {},
	} {
		if got := target.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
