package blocks

import (
	"fmt"
	"iter"
	"runtime/debug"
)

// ahead returns the same values, but computes up to n of them in advance in another goroutine. That goroutine ends before the caller's
// loop does. A panic in it is raised again in the caller's goroutine, where the HTTP server can recover from it.
func ahead[T any](values iter.Seq[T], n int) iter.Seq[T] {
	return func(yield func(T) bool) {
		ready, stop := make(chan T, n), make(chan struct{})
		var failure string
		go func() {
			defer close(ready)
			defer func() {
				if v := recover(); v != nil {
					failure = fmt.Sprintf("%v\n%s", v, debug.Stack())
				}
			}()
			for v := range values {
				select {
				case ready <- v:
				case <-stop:
					return
				}
			}
		}()
		defer func() {
			close(stop)
			for range ready { // until the goroutine has ended
			}
		}()
		for v := range ready {
			if !yield(v) {
				return
			}
		}
		if failure != "" {
			panic(failure) //nolint:forbidigo // it only passes a panic on
		}
	}
}
