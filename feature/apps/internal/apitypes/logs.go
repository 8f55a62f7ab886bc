package apitypes

import (
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// MaxLines is the largest number of lines in AppLines.
const MaxLines = 5000

// AppLines is the body of GET /v1/apps/{name}/logs.
type AppLines struct {
	Items []AppLine `json:"items" nullable:"false" doc:"The newest lines, oldest first. They are kept for 7 days"`
	Next  *string   `json:"next" doc:"For the parameter cursor; null if there are no earlier lines"`

	Silent []wire.SilentNode `json:"silent,omitempty" doc:"Nodes that did not answer: the lines that they have stored are missing. Only for staff"`
}

// AppLine is a line that an app has written.
type AppLine struct {
	Place  string    `json:"place" doc:"Id of the replica that wrote it"`
	Host   string    `json:"host,omitempty" doc:"Name of the replica's host, if it was recorded. Only for staff"`
	Time   time.Time `json:"time"`
	Text   string    `json:"text"`
	Number uint64    `json:"number,omitempty" doc:"Grows from line to line of a replica"`
}
