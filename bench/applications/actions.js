// The choice of actions and objects, for the drivers in JavaScript. ApplicationDriver.cs describes the requests.
const readline = require('node:readline');

const tags = process.argv.slice(2);
const answers = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();

async function ask(...request) {
  console.log(['?', ...request].join('\t'));
  return Number((await answers.next()).value);
}

const begin = name => ask('begin', name);
const draw = count => ask('draw', count);

// Returns one of the objects, whose newest is the last, or undefined.
const pick = async objects => objects[await ask('pick', ...objects.map(one => one.name))];

// Runs an action for each tag. The first tags do each action once, so that there are objects to pick.
async function act(shares, run) {
  const first = Object.fromEntries(shares.map(([action], index) => [`B${index + 1}`, action]));
  const mix = shares.flatMap(([action, share]) => Array(share).fill(action));
  for (const tag of tags) {
    await begin(tag);
    await run(first[tag] ?? mix[await draw(mix.length)], tag);
  }
  process.stdin.destroy();
}

module.exports = { isFirstCall: tags[0] === 'B1', act, begin, draw, pick };
