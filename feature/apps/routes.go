package apps

import (
	"net/http"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func operation(method, path, id, summary string, scope fsm.Scope, codes ...wire.Code) api.Operation {
	o := api.Operation{Method: method, Path: path, ID: id, Summary: summary, Scope: scope, Codes: append(codes, wire.CodeNoQuorum)}
	if method == http.MethodDelete {
		o.Status = http.StatusNoContent
	}
	return o
}

// routes returns the routes for people.
func (s *service) routes() []api.Route {
	const admin, operator, viewer = fsm.ScopeAdmin, fsm.ScopeOperator, api.ScopeInfrastructure
	transfer := operation(http.MethodPost, "/v1/apps/{name}/transfer", "transfer-app",
		"Give an app to another account, without its variables, output and earlier versions", operator,
		wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade)
	transfer.Secret = true
	quota := operation(http.MethodPut, "/v1/accounts/{id}/app-quota", "set-app-quota",
		"Set how much an account may run with its own token", admin)
	setHost := operation(http.MethodPut, "/v1/hosts/{id}", "set-host", "Say whether a host is the hoster's own", admin,
		wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade)
	quota.Status, setHost.Status = http.StatusNoContent, http.StatusNoContent
	return append(s.customerRoutes(),
		api.Get("/v1/hosts", "list-hosts", "List machines that others own and lend to the fleet", viewer, s.listHosts),
		api.Handle(operation(http.MethodPost, "/v1/hosts", "invite-host", "Make a token with which one machine can join", admin,
			wire.CodeConflict, wire.CodeUpgrade), s.invite),
		api.Handle(operation(http.MethodDelete, "/v1/hosts/{id}", "remove-host", "Remove a host, once others have taken over its apps", admin,
			wire.CodeNotFound, wire.CodeConflict), s.removeHost),
		api.Handle(setHost, s.setHost),
		api.Handle(transfer, s.transferApp),
		api.Handle(quota, s.setQuota),
	)
}

// customerRoutes returns the routes that the token of an account may use as well. Each handler keeps such a caller to his own apps, see
// customer_access.go.
func (s *service) customerRoutes() []api.Route {
	const operator, viewer = fsm.ScopeOperator, api.ScopeInfrastructure
	op := func(method, path, id, summary string, scope fsm.Scope, codes ...wire.Code) api.Operation {
		o := operation(method, path, id, summary, scope, codes...)
		o.Customers = true
		return o
	}
	get := func(path, id, summary string, scope fsm.Scope, codes ...wire.Code) api.Operation {
		return api.Operation{Method: http.MethodGet, Path: path, ID: id, Summary: summary, Scope: scope, Codes: codes, Customers: true}
	}
	put := op(http.MethodPut, "/v1/apps/{name}", "put-app", "Run an app on machines that others own, or change it", operator,
		wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade)
	check := op(http.MethodPost, "/v1/apps/{name}/check", "check-app",
		"Check the settings of an app before its image is uploaded, and change nothing", operator, wire.CodeConflict, wire.CodeUpgrade)
	check.Secret, check.NoSideEffects = true, true
	upload := op(http.MethodPost, "/v1/app-images", "add-app-image", "Store a container image from an archive of docker save", operator,
		wire.CodeNotFound, wire.CodeConflict)
	withInput := op(http.MethodPost, "/v1/apps/{name}/execs-with-input", "start-app-exec-with-input",
		"Upload the standard input of a command, and then run it in a live replica", operator, wire.CodeNotFound, wire.CodeConflict,
		wire.CodeUpgrade)
	withInput.MaxBody = state.MaxExecInput
	usage := op(http.MethodGet, "/v1/app-usage", "app-usage", "List what apps have used in a month, for bills", fsm.ScopeViewer)
	load := op(http.MethodPost, "/v1/apps/{name}/volume/load", "load-app-volume", "Begin to replace the files in the volume of an app",
		operator, wire.CodeNotFound, wire.CodeConflict)
	load.MaxBody = state.ArchiveLimit(state.MaxVolumeBytes)
	put.Secret, upload.MaxBody, usage.Billing = true, s.cfg.MaxImageBytes, true
	return []api.Route{
		api.Handle(usage, s.showUsage),
		api.Handle(get("/v1/app-quota", "app-quota", "Show how much an account may run with its own token, and runs", viewer), s.showQuota),
		api.Handle(get("/v1/apps", "list-apps", "List apps that run on machines that others own", viewer), s.listApps),
		api.Handle(get("/v1/apps/{name}", "show-app", "Show an app and where it runs", viewer, wire.CodeNotFound), s.showApp),
		handleChange(put, s.putApp),
		handleChange(check, s.checkApp),
		handleChange(op(http.MethodDelete, "/v1/apps/{name}", "stop-app", "End an app, and keep its volume for 7 days", operator,
			wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade), s.stopApp),
		api.Handle(get(apitypes.KeptPath, "list-kept-volumes", "List the volumes of stopped apps and of hosts that were lost", viewer),
			s.listKept),
		handleChange(op(http.MethodDelete, apitypes.KeptPath+"/{id}", "delete-kept-volume", "Delete a kept volume", operator,
			wire.CodeNotFound, wire.CodeConflict), s.removeKept),
		api.Handle(op(http.MethodPost, apitypes.KeptPath+"/{id}/save", "save-kept-volume", "Begin to copy a kept volume to a node", operator,
			wire.CodeNotFound, wire.CodeConflict), s.saveKept),
		api.Stream(api.Streaming{
			Operation: get(apitypes.KeptPath+"/{id}/saved", "get-kept-volume", "Get the copy of a kept volume", operator, wire.CodeNotFound),
			Response:  api.Body{Types: map[string]any{"application/gzip": nil}}, WriteTimeout: time.Hour,
		}, s.sendKept),
		handleChange(op(http.MethodPost, "/v1/apps/{name}/rollback", "roll-back-app", "Go back to an earlier version of an app", operator,
			wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade), s.rollBack),
		handleChange(op(http.MethodPut, "/v1/apps/{name}/domains/{domain}", "add-app-domain",
			"Let an app answer at a host name of a customer, once DNS leads the name to the app", operator, wire.CodeNotFound, wire.CodeConflict,
			wire.CodeUpgrade), s.addDomain),
		handleChange(op(http.MethodDelete, "/v1/apps/{name}/domains/{domain}", "remove-app-domain", "Remove a host name from an app", operator,
			wire.CodeNotFound), s.removeDomain),
		api.Handle(get("/v1/apps/{name}/logs", "app-logs", "Show the last lines that an app has written", operator, wire.CodeNotFound),
			s.showLogs),
		handleChange(op(http.MethodPost, "/v1/apps/{name}/tasks", "start-app-task",
			"Run a command once, with the image and variables of an app", operator, wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade),
			s.startTask),
		handleChange(op(http.MethodDelete, "/v1/apps/{name}/tasks", "cancel-app-task", "End the task of an app that runs", operator,
			wire.CodeNotFound, wire.CodeRevision), s.cancelTask),
		handleChange(op(http.MethodPost, "/v1/apps/{name}/execs", "start-app-exec", "Run a command in a live replica of an app", operator,
			wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade), s.startExec),
		api.Stream(api.Streaming{
			Operation: withInput, Request: api.Body{Description: "Up to 4 GiB", Types: map[string]any{"application/octet-stream": nil}},
			Response:    api.Body{Types: map[string]any{"application/json": state.AppExec{}}},
			ReadTimeout: time.Hour, WriteTimeout: time.Hour + 10*time.Minute,
		}, s.startExecWithInput),
		api.Handle(op(http.MethodGet, "/v1/apps/{name}/execs/{id}", "show-app-exec", "Show whether a command has ended, and how", operator,
			wire.CodeNotFound), showExec),
		handleChange(op(http.MethodDelete, "/v1/apps/{name}/execs/{id}", "cancel-app-exec", "Kill a command in a replica", operator,
			wire.CodeNotFound, wire.CodeConflict), s.cancelExec),
		api.Stream(api.Streaming{
			Operation: op(http.MethodGet, "/v1/apps/{name}/execs/{id}/output", "get-app-exec-output",
				"Get the output of a command that has ended, within an hour", operator, wire.CodeNotFound),
			Response: api.Body{
				Description: "Frames in gzip. Each has a byte for its stream (1 stdout, 2 stderr), four for its length (big-endian), and the data",
				Types:       map[string]any{"application/gzip": nil},
			},
			WriteTimeout: time.Hour,
		}, s.sendExecOutput),
		api.Handle(op(http.MethodPost, "/v1/apps/{name}/volume/save", "save-app-volume", "Begin to copy the volume of an app to a node",
			operator, wire.CodeNotFound, wire.CodeConflict), s.saveVolume),
		handleChange(op(http.MethodPost, "/v1/apps/{name}/volume/copy", "copy-app-volume", "Begin to make the daily copy of a volume now",
			operator, wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade), s.copyVolume),
		handleChange(op(http.MethodPost, "/v1/apps/{name}/volume/restore", "restore-app-volume",
			"Begin to restore a volume from its copy, and keep its present data", operator, wire.CodeNotFound, wire.CodeConflict), s.restoreVolume),
		handleChange(op(http.MethodDelete, "/v1/apps/{name}/volume/jobs/{job}", "cancel-app-volume-job",
			"Cancel the restore or load of a volume", operator, wire.CodeNotFound, wire.CodeConflict), s.cancelRestore),
		api.Stream(api.Streaming{
			Operation: get("/v1/apps/{name}/volume/saved/{job}", "get-app-volume", "Get the copy of a volume, within an hour", operator,
				wire.CodeNotFound, wire.CodeConflict),
			Response: api.Body{Types: map[string]any{"application/gzip": nil}}, WriteTimeout: time.Hour,
		}, s.sendVolume),
		api.Stream(api.Streaming{
			Operation: load, Request: api.Body{Description: "A tar archive, also with gzip", Types: map[string]any{"application/x-tar": nil}},
			Response:    api.Body{Types: map[string]any{"application/json": apitypes.AppVolume{}}},
			ReadTimeout: time.Hour, WriteTimeout: time.Hour + 10*time.Minute,
		}, s.loadVolume),
		api.Stream(api.Streaming{
			Operation: upload,
			Request: api.Body{
				Description: "An archive of docker or podman, also compressed with gzip or zstd", Types: map[string]any{"application/x-tar": nil},
			},
			Response:    api.Body{Types: map[string]any{"application/json": apitypes.StoredImage{}}},
			ReadTimeout: time.Hour, WriteTimeout: time.Hour + 10*time.Minute,
		}, s.upload),
	}
}
