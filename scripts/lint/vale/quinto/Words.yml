extends: substitution
message: "'%[2]s': write %[1]s"
level: error
ignorecase: true
swap:
  whoever: "'anybody who', or name them"
  for ever: "'forever'"
  in order to: "'to'"
  utili[sz](?:e|es|ed|ing): "'use'"
  simply: "nothing, because it says nothing"
  dear(?:er|est)?: "'expensive'"
  wants (?!to\b)\w+: "'needs'"
  its kin: "'similar ones'"
  (?:that|those) of: "the noun again"
  (?<=(?:[,;:.]|\bor)\s)else: "'otherwise'"
tests:
  - name: clumsy words
    input: "A dear disk wants a name, else it fails."
    want: |
      1:3:quinto.Words:'dear': write 'expensive'
      1:13:quinto.Words:'wants a': write 'needs'
      1:27:quinto.Words:'else': write 'otherwise'
  - name: the same words in other places
    input: Nobody else wants to be anywhere else.
    want: ""
