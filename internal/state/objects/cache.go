package objects

import (
	"encoding/json"
	"reflect"
	"runtime"
	"sync"
	"weak"

	"github.com/palisade/palisade/fsm"
)

// cache has the decoded values of one Go type. Each revision of an object is one immutable *fsm.Object, which all views share. Its value is
// dropped when the garbage collector frees that, so the cache needs no invalidation and no size limit.
type cache struct {
	values sync.Map // *decoded by weak.Pointer[fsm.Object]
}

type decoded struct {
	once  sync.Once
	value reflect.Value // invalid if the object is unreadable
}

// read stores a deep copy of the object's value where out points, and reports whether the object is readable.
func (c *cache) read(o *fsm.Object, out any) bool {
	key := weak.Make(o)
	entry, found := c.values.Load(key)
	if !found {
		if entry, found = c.values.LoadOrStore(key, &decoded{}); !found {
			runtime.AddCleanup(o, c.values.Delete, any(key))
		}
	}
	d, _ := entry.(*decoded)
	target := reflect.ValueOf(out).Elem()
	d.once.Do(func() {
		if v := reflect.New(target.Type()); json.Unmarshal([]byte(o.Data), v.Interface()) == nil {
			d.value = v.Elem()
		}
	})
	if !d.value.IsValid() {
		return false
	}
	target.Set(d.value)
	unshare(target)
	return true
}

// unshare turns a shallow copy into a deep one. It leaves unexported fields alone: encoding/json sets those only through types such as
// time.Time and netip.Addr, which are immutable, and whose pointers must stay equal.
func unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			unshare(v.Field(i)) // also an unexported struct: if it is embedded, its fields can be set
		}
	case reflect.Array:
		unshareElements(v)
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		if v.CanSet() && !v.IsNil() {
			v.Set(copyReferent(v))
		}
	default:
	}
}

func unshareElements(v reflect.Value) {
	if k := v.Type().Elem().Kind(); k <= reflect.Complex128 || k == reflect.String { // numbers and strings share nothing that can change
		return
	}
	for i := range v.Len() {
		unshare(v.Index(i))
	}
}

// copyReferent returns a pointer, slice, map or interface that refers to a deep copy of what v refers to.
func copyReferent(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Pointer:
		return deepCopy(v.Elem()).Addr()
	case reflect.Slice:
		out := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(out, v)
		unshareElements(out)
		return out
	case reflect.Map:
		out := reflect.MakeMapWithSize(v.Type(), v.Len())
		for entry := v.MapRange(); entry.Next(); {
			out.SetMapIndex(entry.Key(), deepCopy(entry.Value()))
		}
		return out
	default:
		return deepCopy(v.Elem())
	}
}

func deepCopy(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	unshare(out)
	return out
}
