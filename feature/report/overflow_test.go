package report

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
)

func TestARetryOfPostfixIsTheSameMail(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		attempt := func() string {
			time.Sleep(time.Minute)
			return "From a@example.net  " + time.Now().Format(time.ANSIC) + "\nReturn-Path: <a@example.net>\n\n" + phishing
		}
		leader := b.answers[string(askFile)]
		delete(b.answers, string(askFile))
		if b.deliver(attempt()) || b.refusedProblem() == "" {
			t.Error("want a deferral and a problem while the leader does not answer")
		}
		b.answers[string(askFile)] = leader
		if first, second := b.add(attempt()), b.add(attempt()); first.ID != second.ID || b.refusedProblem() != "" {
			t.Errorf("the ids are %s and %s, and the problem is %q", first.ID, second.ID, b.refusedProblem())
		}
		if b.add("From 192.0.2.1 we get spam.\nStop it.").ID == b.add("From 192.0.2.2 we get spam.\nStop it.").ID {
			t.Error("two texts that differ in their first line have one id")
		}
	})
}

func (b *bed) upload(ctx context.Context, body io.Reader) {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/reports", body)
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	b.api.ServeHTTP(httptest.NewRecorder(), r)
}

func TestAFailedUploadRaisesTheProblem(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.upload(t.Context(), strings.NewReader("\n"))
		if b.refusedProblem() != "" {
			t.Error("an empty request raised the problem")
		}
		b.upload(t.Context(), iotest.ErrReader(os.ErrDeadlineExceeded))
		if b.refusedProblem() == "" {
			t.Error("a read timeout raised no problem")
		}
	})
}

func TestATimeoutInTheQueueRaisesTheProblem(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		slow, sender := io.Pipe()
		defer func() { _ = sender.Close() }()
		go b.upload(t.Context(), slow)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		b.upload(ctx, strings.NewReader(phishing))
		if b.refusedProblem() == "" {
			t.Error("no problem was raised")
		}
	})
}
