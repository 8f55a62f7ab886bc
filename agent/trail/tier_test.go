//test:race the audit is written while it is read and copied
//test:race-slow the slow tests are about that, too

package trail

import _ "github.com/palisade/palisade/internal/testutil/tier" // leaves the slow tests out of a plain go test
