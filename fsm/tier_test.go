//test:race readers share views with the writer

package fsm

import _ "github.com/palisade/palisade/internal/testutil/tier" // leaves the slow tests out of a plain go test
