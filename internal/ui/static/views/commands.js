// Finds the commands in a sentence of advice, so that they can be copied.

// The prose resumes at one of these words.
const prose = new Set(`a after again against and are as at because before by cannot does first for from has here if in instead is it
  lists of on once or prints says shows so that the then there to until was when where which while with`.split(/\s+/));

// Advice can quote text that users wrote. A command ends before anything that a shell would interpret.
const plainWord = /^[\w./:,=@-]+$/;

export function commandsIn(text) {
  const found = [];
  for (const match of text.matchAll(/(?<=^|[\s"(])(federator|kubectl)(?= )/g)) {
    const words = [match[1]];
    for (const written of text.slice(match.index).split(' ').slice(1)) {
      const word = written.replace(/[.,;:")]+$/, '');
      if (!plainWord.test(word) || prose.has(word)) break;
      words.push(word);
      if (word !== written) break;
    }
    if (words.length > 1) found.push(words.join(' '));
  }
  return [...new Set(found)];
}
