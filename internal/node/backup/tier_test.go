package backup

import _ "github.com/palisade/palisade/internal/testutil/tier" // leaves the slow tests out of a plain go test
