package dashboard

import (
	"errors"
	"net/http"
	"strings"

	"waggle/client"
	"waggle/internal/frontend/exists"
)

// found is ok for a result of package exists.
func (v *visit) found(err error) bool {
	if missing, isMissing := errors.AsType[*exists.Error](err); isMissing {
		err = refuse(http.StatusNotFound, "No"+strings.TrimPrefix(missing.Error(), "no")+".")
	}
	return v.ok(err)
}

// available is permitted for a part of the page that is also omitted if its feature is off.
func (v *visit) available(err error) bool {
	refused, isRefusal := errors.AsType[*client.Error](err)
	if errors.Is(err, client.ErrUnsupported) || isRefusal && isFeatureOff(refused) {
		return false
	}
	return v.permitted(err)
}
