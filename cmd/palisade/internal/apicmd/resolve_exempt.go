package apicmd

import (
	"context"
	"errors"
	"regexp"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
)

var blockOrExceptionID = regexp.MustCompile(`^[be][0-9]+(-[0-9a-f]+)?$`)

// exemptionID returns the id of the only exemption that a VM or an account has of its own. Any other word is returned as it is.
func exemptionID(ctx context.Context, api *client.Client, word string) (string, error) {
	if blockOrExceptionID.MatchString(word) {
		return word, nil
	}
	subject, err := SubjectKind{}.subject(ctx, api, word)
	if _, ambiguous := errors.AsType[cli.UsageError](err); ambiguous {
		return "", cli.Usagef("%s can mean a VM or an account; give an id from: palisade exemption ls", cli.Cell(word))
	}
	if err != nil || subject.Prefix != "" {
		return word, err
	}
	var ids []string
	for e, err := range api.Exemptions(ctx, client.ExemptionFilter{Subject: subject}) {
		switch {
		case cli.IsAbsent(err):
			return word, nil
		case err != nil:
			return "", err
		case subject.VM != "" && e.Subject.VM != "", subject.Account != "" && e.Subject.Account != "":
			ids = append(ids, e.ID)
		}
	}
	switch len(ids) {
	case 0:
		return word, nil
	case 1:
		return ids[0], nil
	}
	return "", cli.Usagef("%s has the exemptions %s; give one of these ids", cli.Cell(word), cli.Some(ids, cli.MostNamed))
}
