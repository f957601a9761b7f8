// Package plan decides what a request does and what its answer is. It knows neither HTTP nor the
// cluster.
//
// A [Planner] has what all decisions need: the settings, the kinds of objects, the plugins. A
// [Plan] decides one request, or all requests of a batch, on one state. It has no effects: the
// result is a transaction for the log, and an answer (package reply) that is complete once the
// transaction is applied.
//
// [Plan.Decide] finds out what a request is about. Most requests are about an object or a list of
// the table of kinds, and become a call. A call checks the request step by step, in the order in
// which Kinto does, and goes on as a list or as a write. All other requests go to an endpoint.
//
// # The files
//
// The first word of a file's name is its subject. Begin with the file that has only that word.
//
//	planner     what all decisions share
//	  _cors         which headers a browser may show
//	  _metrics      the names under which requests are measured
//	  _openapi      what goes into /__api__
//	plan        one decision: its sender, its state, its operations
//	  _audit        what gets a line in the audit log
//	access      who may do what, by permissions and by settings
//	  _credentials  API keys, sessions and second factors
//	  _editor       the permission record:write
//	  _explain      why somebody has a permission
//	  _hidden       fields that no answer shows
//	  _reserved     names that carry rights
//	  _scope        kinds of which a user sees only one object
//	  _shared       lists of which a user may read a part
//	call        a request about an object or a list
//	  _after        what plugins write on their own behalf
//	  _alias        paths to which a plugin gives another meaning
//	  _body         the form of the body
//	  _conditions   If-Match and If-None-Match
//	  _hooks        what plugins are asked before a write
//	  _object       GET and DELETE of an object
//	  _params       the parameters of what is not a list
//	  _sync         the header Quinto-Sync
//	  _triggers     what plugins write because of a write
//	list        GET of a list; package query parses its filters
//	  _cost         how a list was read, and slow scans
//	  _groups       counts and sums
//	  _indexes      reading by an index
//	  _pages        the next page, and DELETE of a list
//	  _scan         reading without an index
//	  _stream       the GET with which a stream begins
//	write       POST and PUT
//	  _declarations the settings in the data of a bucket or a collection
//	  _encrypted    collections that take no plain text
//	  _patch        PATCH
//	  _quota        how much may be stored
//	  _schemas      JSON Schemas
//	attachment  the file of a record; package attach has its bytes
//	  _download     who may get it
//	  _limits       what may be uploaded
//	  _resumable    uploads in pieces
//	endpoint    the endpoints of plugins
//	  _actor        what a plugin changes in the name of a sender
//	  _batch        /batch
//	  _hello        /
//	  _permissions  /permissions
//	  _try          /__try__
//	  _userdata     /__user_data__
//	errors      how errors become Kinto's answers
//
// The subjects are one package, because they work on one Plan. What needs no Plan is in the
// packages beside this one: auth, kinds, query, jsonpatch, openapi and protocol. Package quotas
// below it reads settings.
//
// The API of this package is not stable.
package plan
