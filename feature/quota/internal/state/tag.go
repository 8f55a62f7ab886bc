package state

// CallerTag lets a billing module recognize the quotas that it has set, so that it removes no others.
type CallerTag struct {
	Caller string `json:"caller"`
	Text   string `json:"text"`
}

// NewTag returns a caller's tag, or the zero value if the text is empty.
func NewTag(caller, text string) CallerTag {
	if text == "" {
		return CallerTag{}
	}
	return CallerTag{Caller: caller, Text: text}
}

// ShownTo returns the text only to the caller who has set it: two billing systems can have services with the same number.
func (t CallerTag) ShownTo(caller string) string {
	if t.Caller != caller {
		return ""
	}
	return t.Text
}
