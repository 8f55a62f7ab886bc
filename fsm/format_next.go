//go:build nextformat

package fsm

// Format stands for the format of a later release. Tests build agents with the tag nextformat to run fleets of mixed formats. PutSettings
// needs this format, as if the settings had gained a field.
const Format = 21

func nextFormat(op Op) uint32 {
	if _, settings := op.(PutSettings); settings {
		return Format
	}
	return 0
}
