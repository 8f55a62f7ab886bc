package quota

// callerTag lets a billing module recognize the quotas that it has set, so that it removes no others. Earlier releases keep it as an
// unknown field, so it need not wait for the end of an upgrade.
type callerTag struct {
	Caller string `json:"caller"`
	Text   string `json:"text"`
}

func newTag(caller, text string) callerTag {
	if text == "" {
		return callerTag{}
	}
	return callerTag{Caller: caller, Text: text}
}

// shownTo returns the text only to the caller who has set it: two billing systems can have services with the same number.
func (t callerTag) shownTo(caller string) string {
	if t.Caller != caller {
		return ""
	}
	return t.Text
}
