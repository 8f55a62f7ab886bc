package channel

import (
	"errors"
	"io"
	"net/http"
	"regexp"

	"github.com/palisade/palisade/internal/util/outbound"
)

// maxAnswer is how much of an answer is read.
const maxAnswer = 64 << 10

// Request sends a request. It returns the answer on one line, and the text of the answer without the status. It follows no redirects: only
// the address that the administrator named is called. gone finds refusals after which a recipient can't be reached any more; it can be nil.
func Request(n *outbound.Network, of outbound.Server, req *http.Request, gone *regexp.Regexp) (answer, text string, err error) {
	res, err := n.Client(of, 0).Do(req)
	if err != nil {
		return "", "", WithoutURL(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		body = nil // the status tells what became of the message
	}
	text = string(body)
	answer = res.Status + " " + text
	if res.StatusCode/100 == 4 && gone != nil && gone.MatchString(answer) {
		return "", "", &RefusedError{Answer: "the answer is " + Brief(answer), Reaction: Gone}
	}
	switch res.StatusCode {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return "", "", &RefusedError{Answer: "the answer is " + Brief(answer), Reaction: GoOn}
	case http.StatusTooManyRequests:
		return "", "", &LaterError{Answer: "the answer is " + Brief(answer), After: outbound.RetryAfter(res.Header)}
	case http.StatusGone:
		return "", "", &RefusedError{Answer: "the answer is " + Brief(answer), Reaction: Pause}
	}
	if res.StatusCode/100 != 2 {
		return "", "", errors.New("the answer is " + Brief(answer))
	}
	return Brief(answer), text, nil
}
