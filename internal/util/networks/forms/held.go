package forms

import "fmt"

const (
	// maxHeld limits the bytes that a walker keeps for the objects and arrays that it has not read to their end.
	maxHeld = 16 << 20
	// heldOverhead is about what keeping a text costs besides its bytes.
	heldOverhead = 32
)

// hold counts texts that stay in memory until the end of the current object or array.
func (w *walker) hold(texts ...string) error {
	for _, s := range texts {
		w.held += len(s) + heldOverhead
	}
	if w.held > maxHeld {
		return fmt.Errorf("the JSON document has too many or too long fields in one object, near byte %d; put the addresses into an array",
			w.d.InputOffset())
	}
	return nil
}
