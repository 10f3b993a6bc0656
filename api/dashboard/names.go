package dashboard

import (
	"fmt"
	"net/http"
	"strings"
	"unicode"
)

// nameFields lists the fields of all forms that hold a name, with what an error calls them.
var nameFields = []struct{ field, noun string }{
	{"name", "name"},
	{"queue", "queue's name"},
	{"partition", "partition's name"},
	{"new.defaultPartition", "default partition"},
	{"key", "key"},
	{"id", "transaction ID"},
}

// checkTypedNames refuses names that look like others. The API accepts them, so one that the form was opened with
// passes.
func (v *visit) checkTypedNames() error {
	for _, f := range nameFields {
		typed := v.r.PostForm.Get(f.field)
		shown := v.r.URL.Query().Get(f.field)
		if option, isOption := strings.CutPrefix(f.field, "new."); isOption {
			shown = v.r.PostForm.Get("old." + option)
		}

		if typed != shown && typed != strings.TrimFunc(typed, isBlank) {
			return refuse(http.StatusBadRequest,
				fmt.Sprintf("The %s %.300q begins or ends with a space or an invisible character.", f.noun, typed))
		}
	}
	return nil
}

func isBlank(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
