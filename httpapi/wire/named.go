package wire

// Text is a text in which VMs, accounts and addresses are looked for.
type Text struct {
	Text   string `json:"text" minLength:"1" maxLength:"1000000" doc:"A mail, a log, a column of a table …" example:"SRC=192.0.2.7 DPT=25"`
	Column int    `json:"column,omitempty" minimum:"1" doc:"If the text is a table: look only in the column with this number, see columns in the response"`
}

// Named has the VMs, accounts and addresses that a text names.
type Named struct {
	Items   []NamedThing `json:"items" nullable:"false" doc:"Each thing once, in the order of the text, at most 5,000"`
	Unknown []string     `json:"unknown" nullable:"false" doc:"Hardware addresses, and entries of a column, that nothing in the fleet has; at most 1,000"`
	Columns []TextColumn `json:"columns,omitempty" nullable:"false" doc:"If the text is a table: its columns. Nothing is sure until the request chooses one"`
}

// TextColumn is a column of a table.
type TextColumn struct {
	Number  int    `json:"number" doc:"From 1"`
	Name    string `json:"name,omitempty" doc:"From the header, if the table has one"`
	Example string `json:"example" doc:"Its first cell with text"`
}

// NamedThing is a VM, an account or an address that a text names.
type NamedThing struct {
	Text    string `json:"text" doc:"As the text has it"`
	Context string `json:"context,omitempty" doc:"The words around it; absent if its line has nothing else"`
	Target  Target `json:"target" doc:"For a block on it. For an address of a VM, that is the VM"`
	Name    string `json:"name,omitempty" doc:"Of the VM"`
	Owner   string `json:"owner,omitempty" doc:"Of the VM"`
	VMs     int    `json:"vms" doc:"How many VMs it is or has; 0 for an address that no VM has"`
	Blocked bool   `json:"blocked" doc:"An active block is on it"`
	Outside bool   `json:"outside,omitempty" doc:"An address or network that no VM has, and that is not protected"`
	Sure    bool   `json:"sure" doc:"false: ask before it is blocked. It is a usual word, a number within a line, a name of several things, an address that no VM has, a network, or an account of which the text names a VM. Nothing is sure in a text that has an outside address"`

	OnlyProtects bool `json:"only_protects,omitempty" doc:"Of a VM: all its blocks protect it, as a gate does"`
}
