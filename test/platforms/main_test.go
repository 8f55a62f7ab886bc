package platforms

import (
	"testing"

	"github.com/palisade/palisade/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}
