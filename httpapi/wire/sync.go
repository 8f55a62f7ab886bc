package wire

// SyncResult is the answer to PUT /v1/sync/{reason}.
type SyncResult struct {
	DryRun  bool `json:"dry_run,omitempty" doc:"Nothing was changed: this is what would happen"`
	Kept    int  `json:"kept" doc:"Lines whose target is blocked already"`
	Blocked int  `json:"blocked" doc:"New blocks"`
	Changed int  `json:"changed" doc:"Blocks that got another note or end, or start now"`
	Lifted  int  `json:"lifted" doc:"Blocks that no line names any more, and doubles"`
	Refused int  `json:"refused" doc:"Lines that could not be done; results say why. The blocks that they may mean stay"`
	// Problem is only in dry runs. A request that is refused as a whole is answered with the problem alone.
	Problem *Problem     `json:"problem,omitempty" doc:"In a dry run: why the whole request would be refused"`
	Results []BulkResult `json:"results" nullable:"false" doc:"One for each change and each refused line; line is 0 for a lift"`
	Titles  []string     `json:"titles,omitempty" nullable:"false" doc:"Lines above the entries that were skipped as titles, at most 5"`

	IgnoredColumns []string `json:"ignored_columns,omitempty" nullable:"false" doc:"The table's other columns, at most 20"`

	NotCutOff    []NotCutOff    `json:"not_cut_off,omitempty" nullable:"false" doc:"Running VMs that the list names and whose packets may still pass, at most 100"`
	StillBlocked []StillBlocked `json:"still_blocked,omitempty" nullable:"false" doc:"Running VMs whose block was lifted and whose packets are still stopped, at most 100"`
	Unconfirmed  []string       `json:"unconfirmed,omitempty" nullable:"false" doc:"Live nodes that have not confirmed the blocks in time"`
}
