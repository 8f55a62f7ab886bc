package login

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestCheckCode has the values of RFC 6238, appendix B, without the first two of their eight digits.
func TestCheckCode(t *testing.T) {
	secret := []byte("12345678901234567890")
	for at, code := range map[int64]string{1111111109: "081804", 1111111111: "050471", 1234567890: "005924", 20000000000: "353130"} {
		for late, want := range map[time.Duration]bool{0: true, 30 * time.Second: true, -30 * time.Second: true,
			time.Minute: false, -time.Minute: false} {
			step, ok := CheckCode(secret, code, time.Unix(at, 0).Add(late))
			if ok != want || ok && step != uint64(at/30) {
				t.Errorf("%s at %d and %s later: step %d, %v", code, at, late, step, ok)
			}
		}
	}
	if _, ok := CheckCode(secret, "", time.Unix(59, 0)); ok {
		t.Error("an empty code is accepted")
	}
}

func TestCodeSecrets(t *testing.T) {
	secret := NewCodeSecret()
	text := CodeText(secret)
	if parsed, err := ParseCodeText(strings.ToLower(text[:4]) + " " + text[4:]); err != nil || string(parsed) != string(secret) {
		t.Errorf("%x was read as %x, %v", secret, parsed, err)
	}
	if got, want := CodeURI(secret, "ann@example"), "otpauth://totp/Palisade:ann@example?secret="+text+"&issuer=Palisade"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	codes, hashes := NewRecoveryCodes()
	if distinct := slices.Compact(slices.Sorted(slices.Values(codes))); len(distinct) != 8 || len(hashes) != 8 {
		t.Fatalf("got the recovery codes %q and %d hashes, want 8 different ones", codes, len(hashes))
	}
	for i, c := range codes {
		if code, hash := Typed(" " + strings.ToUpper(c)); code != "" || hash != hashes[i] {
			t.Errorf("%q is not recognized", c)
		}
	}
	if code, hash := Typed("123 456"); code != "123456" || hash != [sha256.Size]byte{} {
		t.Errorf("got %q, %x", code, hash)
	}
}
