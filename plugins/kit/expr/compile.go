// Package expr runs the expressions that collections declare. They are in CEL (https://cel.dev), and
// come from users, so all that they can cost has a limit. Its API is not stable.
package expr

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/ext"
	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Limits of one expression.
const (
	MaxLength  = 1000 // characters
	MaxNodes   = 300  // names, values and operators, once macros are expanded
	MaxPattern = 1000 // instructions of a compiled regular expression
	maxDepth   = 32
)

const (
	cachedPrograms = 1024
	// nodeWork is what fsm.Work is charged for compiling a node.
	nodeWork = 16 << 10
	// zoneWeight is for the name of a time zone, which is read from a file at each call.
	zoneWeight = 1000
)

// Names that no source can have, because they begin with @.
const scopeName, spendName = "@scope", "@spend"

// quadratic are the functions of CEL's strings whose cost is not linear in their operands.
var quadratic = []string{"format", "indexOf", "join", "lastIndexOf", "replace"}

var environment = sync.OnceValues(func() (*cel.Env, error) {
	dyn, text, same := cel.DynType, cel.StringType, cel.TypeParamType("T")
	return cel.NewEnv(cel.OptionalTypes(), ext.Strings(), cel.CrossTypeNumericComparisons(true),
		cel.ParserExpressionSizeLimit(MaxLength), cel.ParserRecursionLimit(maxDepth),
		cel.Variable("user", dyn), cel.Variable("old", dyn), cel.Variable("new", dyn), cel.Variable("id", text),
		cel.Variable("now", cel.IntType), cel.Variable("changed", cel.ListType(text)), cel.Variable("shares", cel.BoolType),
		cel.Variable(scopeName, dyn),
		cel.Function("member", cel.MemberOverload("member", []*cel.Type{dyn, text}, cel.BoolType, cel.BinaryBinding(member))),
		cel.Function("get", cel.MemberOverload("get", []*cel.Type{dyn, text, text}, dyn, cel.FunctionBinding(get))),
		cel.Function(spendName, cel.Overload("spend", []*cel.Type{dyn, same, cel.IntType}, same, cel.FunctionBinding(spend))))
})

// Program is a compiled expression. It is read only, and safe for concurrent use.
type Program struct {
	Groups      []string // the literals that can reach member(), or that name a group in a list
	Collections []string // those that can reach get() as the collection

	names   []string // of the variables and functions that it uses
	result  *cel.Type
	program cel.Program
}

// Uses reports whether the expression has one of these variables or functions.
func (p *Program) Uses(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(p.names, name) })
}

// Error is a mistake in an expression, or in the values that it met. Its text is for the author.
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

// IsError reports whether err is an Error, and not a fault of the server.
func IsError(err error) bool { return errors.As(err, new(Error)) }

// cacheKey says what is compiled, and whether with marks.
type cacheKey struct {
	source string
	marked bool
}

var programs, _ = lru.New[cacheKey, *Program](cachedPrograms) // only fails without a size

// Compile returns the program of an expression, mostly from a cache. The error is an Error that begins
// with the line and the column, or that of work.
func Compile(source string, work *fsm.Work) (*Program, error) {
	return compile(cacheKey{source: source}, work)
}

func compile(key cacheKey, work *fsm.Work) (*Program, error) {
	if p, ok := programs.Get(key); ok {
		return p, nil
	}
	env, err := environment()
	if err != nil {
		return nil, err
	}
	tree, issues := env.Parse(key.source)
	if issues.Err() != nil {
		return nil, firstOf(issues)
	}
	parsed := tree.NativeRep()
	nodes := ast.NodeCount(parsed)
	if nodes > MaxNodes {
		return nil, Error(fmt.Sprintf("line 1, column 1: the expression has more than %d names, values and operators", MaxNodes))
	}
	r := &rewriter{Program: &Program{}, ExprFactory: ast.NewExprFactory(), info: parsed.SourceInfo(), last: ast.MaxID(parsed), work: work}
	if key.marked {
		r.mark(parsed.Expr(), false)
	}
	ast.PostOrderVisit(parsed.Expr(), ast.NewExprVisitor(r.visit))
	if r.err != nil {
		return nil, r.err
	}
	r.completeNames(key.marked)
	if err := work.Spend(nodes * nodeWork); err != nil {
		return nil, err
	}
	if tree, issues = env.Check(tree); issues.Err() != nil {
		return nil, firstOf(issues)
	}
	r.result = tree.OutputType()
	if r.program, err = env.Program(tree, cel.CostLimit(MaxSteps)); err != nil {
		return nil, Error("line 1, column 1: " + err.Error())
	}
	programs.Add(key, r.Program)
	return r.Program, nil
}

func firstOf(issues *cel.Issues) error {
	first := issues.Errors()[0]
	return errorAt(first.Location.Line(), first.Location.Column(), strings.TrimSuffix(first.Message, " (in container '')"))
}

func errorAt(line, column int, why string) error {
	return Error(fmt.Sprintf("line %d, column %d: %s", max(line, 1), max(column, 0)+1, why))
}

// rewriter makes an expression pay for each operand before it uses it. CEL's own limit counts a call
// when it is over, and takes the comparison of two records for a few steps, however large they are.
type rewriter struct {
	*Program
	ast.ExprFactory
	info *ast.SourceInfo
	last int64 // the highest id of a node
	work *fsm.Work
	err  error

	texts    []string    // all literals
	computed []*[]string // Groups or Collections, if any of texts may belong there
}

func (r *rewriter) refuse(e ast.Expr, why string) {
	at := r.info.GetStartLocation(e.ID())
	r.err = errorAt(at.Line(), at.Column(), why)
}

// beside returns the id for a new node, whose mistakes are reported at e.
func (r *rewriter) beside(e ast.Expr) int64 {
	r.last++
	if at, ok := r.info.GetOffsetRange(e.ID()); ok {
		r.info.SetOffsetRange(r.last, at)
	}
	return r.last
}

// moved returns a new node with the content of e, so that e can become a call around it.
func (r *rewriter) moved(e ast.Expr) ast.Expr {
	inner := r.NewUnspecifiedExpr(r.beside(e))
	inner.SetKindCase(e)
	return inner
}

// charge makes an operand cost weight times its size. With 0, it costs its size without its elements.
func (r *rewriter) charge(e ast.Expr, weight int) {
	if weight <= 1 && (e.Kind() == ast.LiteralKind || strings.HasPrefix(e.AsIdent(), "@")) { // or what a loop collects
		return
	}
	e.SetKindCase(r.NewCall(0, spendName, r.NewIdent(r.beside(e), scopeName), r.moved(e), r.NewLiteral(r.beside(e), types.Int(weight))))
}

// LiteralMark begins each text in a declared list that the expression itself has put there, as in
// `a ? ['b'] : c`. It is secret, so no text from a record can pass for one.
var LiteralMark = rand.Text()

// mark marks the literals that become elements of the result. element says that e is one.
func (r *rewriter) mark(e ast.Expr, element bool) {
	var parts []ast.Expr
	switch call := e.AsCall(); {
	case element && appendText(nil, e) != nil:
		e.SetKindCase(r.NewLiteral(0, types.String(LiteralMark+appendText(nil, e)[0])))
	case call.FunctionName() == operators.Conditional:
		parts = call.Args()[1:]
	case element:
	case call.FunctionName() == operators.Add:
		parts = call.Args()
	default:
		parts, element = e.AsList().Elements(), true
	}
	for _, part := range parts {
		r.mark(part, element)
	}
}

func (r *rewriter) visit(e ast.Expr) {
	switch e.Kind() {
	case ast.IdentKind:
		r.names = append(r.names, strings.TrimPrefix(e.AsIdent(), "."))
	case ast.LiteralKind:
		r.texts = appendText(r.texts, e)
	case ast.StructKind:
		r.refuse(e, "there are no message types")
	case ast.MapKind:
		for _, entry := range e.AsMap().Entries() {
			r.charge(entry.AsMapEntry().Key(), 1)
		}
	case ast.ComprehensionKind:
		// Without dyn, each loop could multiply the size of the types that the checker builds.
		loop := e.AsComprehension()
		r.charge(loop.IterRange(), 1)
		for _, bound := range []ast.Expr{loop.IterRange(), loop.AccuInit()} {
			if bound.Kind() == ast.CallKind {
				bound.SetKindCase(r.NewCall(0, "dyn", r.moved(bound)))
			}
		}
	case ast.CallKind:
		r.visitCall(e, e.AsCall())
	}
}

func appendText(texts []string, e ast.Expr) []string {
	if text, ok := e.AsLiteral().(types.String); ok {
		return append(texts, string(text))
	}
	return texts
}

func (r *rewriter) visitCall(e ast.Expr, call ast.CallExpr) {
	name, operands, weight := strings.TrimPrefix(call.FunctionName(), "."), call.Args(), 1
	if r.names = append(r.names, name); call.IsMemberFunction() && !isNamespaced(call) {
		operands = append([]ast.Expr{call.Target()}, operands...)
	}
	switch name {
	case operators.LogicalAnd, operators.LogicalOr, operators.LogicalNot, operators.NotStrictlyFalse,
		operators.OptSelect, "or", "orValue", "hasValue", "value":
		return
	case operators.Conditional:
		for _, branch := range operands[1:] { // any field of JSON can be null
			if branch.AsLiteral() == types.NullValue {
				branch.SetKindCase(r.NewCall(0, "dyn", r.moved(branch)))
			}
		}
		return
	case operators.Index, operators.OptIndex:
		operands = operands[1:]
	case operators.Equals, operators.NotEquals:
		if operands[0].Kind() == ast.LiteralKind || operands[1].Kind() == ast.LiteralKind {
			weight = 0
		}
	case "member", "get":
		r.bindScope(e, name, call)
		return
	case "matches":
		weight, operands = r.patternSize(e, operands), operands[:min(1, len(operands))]
	default:
		if slices.Contains(quadratic, name) {
			r.refuse(e, name+"() can cost too much")
		} else if strings.HasPrefix(name, "get") && len(operands) == 2 {
			weight = zoneWeight
		}
	}
	for _, operand := range operands {
		r.charge(operand, weight)
	}
}

// isNamespaced reports whether a call only looks like that of a method.
func isNamespaced(call ast.CallExpr) bool {
	name := call.Target().AsIdent() + "." + call.FunctionName()
	return slices.Contains([]string{"strings.quote", "optional.of", "optional.ofNonZeroValue", "optional.none", "optional.unwrap"}, name)
}

// bindScope turns a call of member or get into a method of the Scope.
func (r *rewriter) bindScope(e ast.Expr, name string, call ast.CallExpr) {
	switch args := call.Args(); {
	case !call.IsMemberFunction() && name == "member" && len(args) == 1:
		r.noteName(&r.Groups, args[0])
	case !call.IsMemberFunction() && name == "get" && len(args) == 2:
		r.noteName(&r.Collections, args[0])
	default:
		r.refuse(e, "write member(group), get(collection, id), or new.?field.orValue(default)")
	}
	e.SetKindCase(r.NewMemberCall(0, name, r.NewIdent(r.beside(e), scopeName), call.Args()...))
}

func (r *rewriter) noteName(names *[]string, e ast.Expr) {
	if *names = appendText(*names, e); e.Kind() != ast.LiteralKind && !slices.Contains(r.computed, names) {
		r.computed = append(r.computed, names)
	}
}

// completeNames adds the literals that become names in a roundabout way. A list names principals.
func (r *rewriter) completeNames(list bool) {
	for _, text := range r.texts {
		text = strings.TrimPrefix(text, LiteralMark)
		for _, names := range r.computed {
			*names = append(*names, text)
		}
		if list && (strings.HasPrefix(text, "@") || fsm.Path(text).List().ID() == "groups") {
			r.Groups = append(r.Groups, fsm.Path(strings.TrimPrefix(text, "@")).ID())
		}
	}
}

// tableWeight is for each class of Unicode in a pattern, which is copied and sorted.
const tableWeight = 100

// wideFolding matches a pattern that may ignore case in a range beyond ASCII. That is folded rune by rune.
var wideFolding = regexp.MustCompile(`(?s)\(\?[a-zA-Z]*i.*\[.*-\\?([^\x00-\x7f]|x\{)`)

// patternSize returns the instructions of the pattern in matches(). Each can meet each byte of the text.
// That also pays for compiling the pattern at each call: it could take megabytes to keep it.
func (r *rewriter) patternSize(e ast.Expr, operands []ast.Expr) int {
	if len(operands) != 2 || appendText(nil, operands[1]) == nil {
		r.refuse(e, "the pattern of matches() must be a literal text")
		return 1
	}
	text := appendText(nil, operands[1])[0]
	size := len(text) + tableWeight*strings.Count(strings.ToLower(text), `\p`)
	if wideFolding.MatchString(text) {
		r.refuse(operands[1], "with (?i), a range cannot go beyond ASCII")
	}
	if r.err = cmp.Or(r.err, r.work.Spend(size*stepWork)); r.err == nil && size <= MaxPattern {
		pattern, err := syntax.Parse(text, syntax.Perl)
		if err != nil {
			r.refuse(operands[1], err.Error())
			return 1
		}
		size = max(size, instructions(pattern))
	}
	if size > MaxPattern {
		r.refuse(operands[1], fmt.Sprintf("the pattern has more than %d steps", MaxPattern))
	}
	return 1 + size
}

// instructions estimates the size of a compiled pattern. Compiling it first could take long.
func instructions(re *syntax.Regexp) int {
	size := 1 + len(re.Rune)
	if re.Op == syntax.OpCharClass {
		size = 1 + len(re.Rune)/64
	}
	for _, sub := range re.Sub {
		size += instructions(sub) * max(1, re.Min, re.Max)
	}
	return size
}

// Declared is Compile for the value at a place in data.quinto. A mistake is a *plugins.Error. If names of
// types are given, the result must be able to have one of them. For a "list", see LiteralMark.
func Declared(place string, v canon.Value, work *fsm.Work, typeNames ...string) (*Program, error) {
	source, ok := v.String()
	if !ok {
		return nil, plugins.InvalidDeclaration(place, "A text with an expression is needed.")
	}
	p, err := compile(cacheKey{source, slices.Contains(typeNames, "list")}, work)
	if err == nil && typeNames != nil && p.result.Kind() != types.DynKind && !slices.Contains(typeNames, p.result.TypeName()) {
		err = errorAt(1, 0, fmt.Sprintf("the result has the type %s, not %s", p.result.TypeName(), strings.Join(typeNames, " or ")))
	}
	if IsError(err) {
		return nil, plugins.InvalidDeclaration(place, err.Error())
	}
	return p, err
}
