package sms

import (
	"encoding/binary"
	"strings"

	"github.com/linxGnu/gosmpp/data"
)

// The GSM alphabet of 3GPP TS 23.038. The code of a character is its index. A character of the extension is written after an escape and
// counts as two.
const (
	gsmAlphabet = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞ\x1bÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?" +
		"¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà"
	gsmEscape = 0x1b
)

func gsmExtension() map[rune]byte {
	return map[rune]byte{
		'\f': 0x0a, '^': 0x14, '{': 0x28, '}': 0x29, '\\': 0x2f, '[': 0x3c, '~': 0x3d, ']': 0x3e, '|': 0x40, '€': 0x65,
	}
}

// character is an encoded character of an SMS.
type character struct {
	code []byte
	size int // how much room it takes: septets in the GSM alphabet, bytes in UCS-2
}

// alphabet is how a text is encoded, and how much of it an SMS takes.
type alphabet struct {
	encoding data.Encoding
	whole    int // room in a single SMS
	part     int // room in a part of a long one, which has a header
}

// parts cuts a text into as many SMS as it needs. The library could do that too, but counts bytes instead of characters. latin says that
// the provider's default alphabet is Latin-1 and not that of GSM.
func parts(text string, latin bool) (data.Encoding, [][]byte) {
	chosen := alphabet{data.GSM7BIT, 160, 153}
	characters, ok := gsm(text, latin)
	if !ok {
		chosen, characters = alphabet{data.UCS2, 140, 134}, ucs2(text)
	}
	room := chosen.whole
	if size(characters) > room {
		room = chosen.part
	}
	out, used := [][]byte{nil}, 0
	for _, c := range characters {
		if used+c.size > room {
			out, used = append(out, nil), 0
		}
		last := len(out) - 1
		out[last], used = append(out[last], c.code...), used+c.size
	}
	return chosen.encoding, out
}

func size(characters []character) (sum int) {
	for _, c := range characters {
		sum += c.size
	}
	return sum
}

// gsm encodes a text in the GSM alphabet. ok is false if that alphabet lacks one of the characters.
func gsm(text string, latin bool) (out []character, ok bool) {
	codes, extension := map[rune]byte{}, gsmExtension()
	for _, r := range gsmAlphabet {
		codes[r] = byte(len(codes))
	}
	for _, r := range text {
		code, basic := codes[r]
		more, extended := extension[r]
		c := character{[]byte{code}, 1}
		if extended {
			c = character{[]byte{gsmEscape, more}, 2}
		}
		if latin {
			c.code = []byte{byte(r)}
		}
		if !basic && !extended || r == gsmEscape || latin && r > 0xff {
			return nil, false
		}
		out = append(out, c)
	}
	return out, true
}

// ucs2 encodes a text in UCS-2. It replaces characters that UCS-2 does not have, such as emoji.
func ucs2(text string) (out []character) {
	for _, r := range text {
		if r > 0xffff {
			r = '?'
		}
		out = append(out, character{binary.BigEndian.AppendUint16(nil, uint16(r)), 2})
	}
	return out
}

// Latin1 is the value of "alphabet" in the URL of a gateway whose provider has Latin-1 as its default.
const Latin1 = "latin1"

func (p *Provider) isLatin() bool { return strings.EqualFold(p.URL.Query().Get("alphabet"), Latin1) }
