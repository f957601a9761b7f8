extends: occurrence
message: "more than 30 words: make two sentences of it"
scope: sentence
level: error
max: 30
token: '\b[a-zA-Z]\S*' # code does not count
tests:
  - name: 31 words
    input: It has one, two, three, four, five, six, seven, eight, nine, ten, eleven, twelve, thirteen, fourteen, fifteen, sixteen, seventeen, eighteen, nineteen, twenty, and then one, two, three, four, five, six, seven.
    contains: more than 30 words
  - name: 31 words in two sentences
    input: It has one, two, three, four, five, six, seven, eight, nine, ten, eleven, twelve, thirteen. Fourteen, fifteen, sixteen, seventeen, eighteen, nineteen, twenty, and then one, two, three, four, five, six, seven.
    want: ""
