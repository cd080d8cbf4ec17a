package former

var AbilitiesFor = abilitiesFor
