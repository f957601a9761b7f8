extends: existence
message: "name the subject: 'A request that …', 'If you …'"
scope: sentence
level: error
nonword: true
tokens:
  - '^(?:What|Who|Whose) (?!can\b)[^?]*\.$'
tests:
  - name: a clause as the subject
    input: Who edits the file by hand deletes that line.
    contains: name the subject
  - name: a question
    input: Who edits the file by hand?
    want: ""
