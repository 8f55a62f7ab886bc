//test:race copies share their trees

package table

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
)

// frozenTable is a frozen table and the content that it must keep.
type frozenTable struct {
	table Of[int]
	want  map[string]int
}

func (f *frozenTable) check(t *testing.T) {
	t.Helper()
	keys := slices.Sorted(maps.Keys(f.want))
	values := func(keys []string) (list []int) {
		for _, k := range keys {
			list = append(list, f.want[k])
		}
		return list
	}
	if Len(&f.table) != len(keys) || !slices.Equal(slices.Collect(All(&f.table)), values(keys)) {
		t.Fatalf("the table has %d objects, want %d; if the numbers are equal, the objects are wrong", Len(&f.table), len(keys))
	}
	if first, ok := First(&f.table); ok != (len(keys) > 0) || ok && first != f.want[keys[0]] {
		t.Fatalf("first is %d, %t", first, ok)
	}
	for _, front := range []string{"", "2", "31", "39", "9", "x"} {
		from, _ := slices.BinarySearch(keys, front)
		if got := slices.Collect(From(&f.table, []byte(front))); !slices.Equal(got, values(keys[from:])) {
			t.Fatalf("from %q: %d objects, want %d; if the numbers are equal, the objects are wrong", front, len(got), len(keys)-from)
		}
		under := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !bytes.HasPrefix([]byte(k), []byte(front)) })
		if got := slices.Collect(Under(&f.table, []byte(front))); !slices.Equal(got, values(under)) {
			t.Fatalf("under %q: %d objects, want %d; if the numbers are equal, the objects are wrong", front, len(got), len(under))
		}
		v, ok := Get(&f.table, []byte(front))
		if want, present := f.want[front]; ok != present || v != want {
			t.Fatalf("get %q: %d, %t, want %d, %t", front, v, ok, want, present)
		}
	}
}

// change makes a changed copy.
func (f *frozenTable) change(r *rand.Rand, changes int) *frozenTable {
	g := &frozenTable{f.table, maps.Clone(f.want)}
	for range changes {
		key := strconv.Itoa(r.IntN(2_000))
		if r.IntN(5) < 2 {
			Remove(&g.table, []byte(key))
			delete(g.want, key)
		} else {
			v := r.Int()
			Put(&g.table, []byte(key), v)
			g.want[key] = v
		}
	}
	g.table.Tree.Freeze()
	return g
}

// TestTableCopies makes changed copies of copies, two at the same time. At the end it checks all of them, because readers of old views
// still use the old tables.
func TestTableCopies(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	all := []*frozenTable{{want: map[string]int{}}}
	all[0].table.Tree.Clear()
	for range 60 {
		from := all[max(0, len(all)-1-r.IntN(6))]
		var two [2]*frozenTable
		var wg sync.WaitGroup
		for i := range two {
			seed, changes := r.Uint64(), 1+r.IntN(300)
			wg.Go(func() { two[i] = from.change(rand.New(rand.NewPCG(seed, 0)), changes) })
		}
		wg.Wait()
		all = append(all, two[:]...)
	}
	for _, f := range all {
		f.check(t)
	}
	if n := Len(&all[len(all)-1].table); n < 100 {
		t.Fatalf("the last table has %d objects, which proves little", n)
	}
}
