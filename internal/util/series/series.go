// Package series stores a value for each of the latest time steps.
package series

import "time"

// Ring keeps the newest steps of a series, without gaps.
type Ring[T any] struct {
	Step  time.Duration
	Size  int       // how many steps it keeps
	Items []T       // the oldest first
	End   time.Time // of the newest

	memory []T // the array of Items, with room for more than Size steps, so that Items seldom has to move to its front
}

// Add appends the value of the step that ends at the given time. Missing steps, for example after a suspend, are filled with zero values.
// If the step exists already, for example because the clock was set back, its value is replaced.
func (r *Ring[T]) Add(end time.Time, v T) {
	missed := int(end.Sub(r.End)/r.Step) - 1
	switch {
	case r.End.IsZero() || missed >= r.Size || missed < -r.Size:
		r.Items = nil
	case missed < 0: // the clock was set back: drop the values that are newer than the present time
		r.Items = r.Items[:max(0, len(r.Items)+missed)]
	default:
		r.Items = append(r.Items, make([]T, missed)...)
	}
	if n := len(r.Items) + 1 - r.Size; n > 0 {
		clear(r.Items[:n])
		r.Items = r.Items[n:]
	}
	if len(r.Items) == cap(r.Items) && len(r.Items)+1 >= r.Size {
		r.toFront()
	}
	r.Items, r.End = append(r.Items, v), end
}

// toFront moves the items to the beginning of their memory.
func (r *Ring[T]) toFront() {
	if r.memory == nil {
		r.memory = make([]T, r.Size+r.Size/4+1)
	}
	n := copy(r.memory, r.Items)
	clear(r.memory[n:])
	r.Items = r.memory[:n]
}

// Time returns the end of step i.
func (r *Ring[T]) Time(i int) time.Time { return r.End.Add(-time.Duration(len(r.Items)-1-i) * r.Step) }

// At returns the value of the step that ends at the given time, or the zero value if that step is not stored.
func (r *Ring[T]) At(end time.Time) (v T) {
	i := len(r.Items) - 1 - int(r.End.Sub(end)/r.Step)
	if end.After(r.End) || i < 0 || i >= len(r.Items) {
		return v
	}
	return r.Items[i]
}
