// Adapts the reference implementation to waggle. It runs once in each runtime, after jsonata.min.js, and returns the
// functions that interpreter.go calls. `host` is hostFunctions there.
(function () {
  const { marker, quoteLarge, unquoteLarge } = host;
  globalThis.window = { btoa: host.btoa, atob: host.atob };

  // A number beyond 2^53 becomes an object that holds its digits. The library copies it, finds it true and equal to
  // itself, and refuses to compute with it. Wildcards find nothing in its only member, an empty array.
  const largeNumbers = new Map(); // of the current message, by their digits

  function reviveLarge(key, value) {
    if (typeof value !== 'string' || !value.startsWith(marker)) {
      return value;
    }
    const digits = value.slice(marker.length);
    if (!largeNumbers.has(digits)) {
      const large = Object.defineProperty({ [digits]: [] }, 'toJSON', { value: () => value });
      largeNumbers.set(digits, large);
    }
    return largeNumbers.get(digits);
  }

  function isLarge(value) {
    return value !== null && typeof value === 'object' && typeof value.toJSON === 'function' &&
      largeNumbers.get(Object.keys(value)[0]) === value;
  }

  // The library also uses these two, for $string, & and copies.
  const { parse, stringify } = JSON;
  JSON.parse = function (text) {
    const quoted = quoteLarge(text);
    return quoted.length === text.length ? parse(text) : parse(quoted, reviveLarge);
  };
  JSON.stringify = function (value, replacer, space) {
    const text = stringify(value, replacer, space);
    return text === undefined ? text : unquoteLarge(text);
  };

  // Make __proto__ an ordinary key, so that no message reaches the prototypes that the next one uses.
  delete Object.prototype.__proto__;

  let expression, source, input, variables;

  // place takes the number of characters that the parser has read.
  function place(position) {
    const lines = source.slice(0, position).split('\n');
    return `line ${lines.length}, column ${lines[lines.length - 1].length} of the expression`;
  }

  function describe(error) {
    let text = String(error.message || error);
    if (error.code === 'D1011') {
      text = `the evaluation exceeds maxDepth (${error.value})`;
    } else if (error.code) {
      text = `${error.code}: ${text}`;
    }
    if (largeNumbers.size > 0 && /^T/.test(error.code)) {
      text = 'numbers beyond 2^53 can only be copied, tested for equality or passed to $string; ' + text;
    }
    return typeof error.position === 'number' ? `${place(error.position)}: ${text}` : text;
  }

  function refuseLargeLiterals(node, seen) {
    if (node === null || typeof node !== 'object' || seen.has(node)) {
      return;
    }
    seen.add(node);
    if (node.type === 'number' && Math.abs(node.value) > Number.MAX_SAFE_INTEGER) {
      throw { position: node.position, message: 'a number beyond 2^53 loses digits; write it as a string' };
    }
    Object.values(node).forEach((child) => refuseLargeLiterals(child, seen));
  }

  // replaceBuiltIn wraps one of the library's functions.
  function replaceBuiltIn(name, signature, wrap) {
    const original = jsonata('$' + name).evaluate();
    expression.registerFunction(name, (value) => wrap(value, original.implementation), signature);
  }

  function exactNumber(value, original) {
    const number = original(value);
    if (Math.abs(number) > Number.MAX_SAFE_INTEGER) {
      throw { message: '$number would lose digits of a number beyond 2^53' };
    }
    return number;
  }

  // refuseNonJSON fails where JSON.stringify would write null or nothing.
  function refuseNonJSON(key, value) {
    if (typeof value === 'number' && !isFinite(value)) {
      throw { message: 'the result holds a number that is not finite' };
    }
    if (typeof value === 'function' || (value && (value._jsonata_function === true || value._jsonata_lambda === true))) {
      throw { message: 'the result holds a function' };
    }
    return value;
  }

  // attempt returns the description of an error, or the empty string.
  function attempt(action) {
    try {
      action();
      return '';
    } catch (error) {
      return describe(error);
    }
  }

  return {
    Compile: (text, depth) => attempt(() => {
      source = text;
      expression = jsonata(text, { stack: depth });
      refuseLargeLiterals(expression.ast(), new Set());
      replaceBuiltIn('type', '<x:s>', (value, original) => (isLarge(value) ? 'number' : original(value)));
      replaceBuiltIn('number', '<(nsb)-:n>', exactNumber);
    }),

    Load: (payload, bindings) => attempt(() => {
      largeNumbers.clear();
      input = JSON.parse(payload);
      variables = parse(bindings);
    }),

    // Evaluate returns JSON text, or throws a description.
    Evaluate: () => {
      try {
        const result = expression.evaluate(input, variables);
        if (result === undefined) {
          throw { message: 'the result is undefined: the expression matches nothing' };
        }
        return JSON.stringify(result, refuseNonJSON);
      } catch (error) {
        throw describe(error);
      } finally {
        input = variables = undefined;
      }
    },
  };
})();
