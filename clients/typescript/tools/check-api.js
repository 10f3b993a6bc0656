// check-api.js RELEASED CURRENT: compares the public names of two copies of this package, each given as a folder.
// It prints the changes that break a program, and exits with 1 if there are any.
//
// A name is a path from an export, such as `Queue.send(2).key` for the field `key` of the second parameter.
// `Client[static]` is the class itself: its constructor and its static members.
//
// A change breaks a program if it removes a name, or requires a parameter or field that the program could omit.

import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { API, ModifierFlags, SignatureKind, SymbolFlags } from "typescript/sync";

/** @import { Checker, Signature, Symbol as TypeSymbol, Type } from "typescript/sync" */
/** @import { ParameterDeclaration, PropertyDeclaration } from "typescript/ast" */

/** @typedef {{ parent: string, required: boolean }} Name `required` is set if a program has to supply it. */
/** @typedef {Map<string, Name>} Names */

/** Ends the parent of a member. It tells a new field of an object from a new object beside, say, a string. */
const OBJECT = "{}";

/** Lists the names that a program can reach in one package. */
class Walker {
  /** The IDs of the types on the current path, which end a recursion. @type {Set<number>} */
  #visiting = new Set();
  #checker;
  #sources;

  /**
   * @param {Checker} checker
   * @param {string} sources the folder of the package's own declarations
   */
  constructor(checker, sources) {
    this.#checker = checker;
    this.#sources = sources.toLowerCase(); // the compiler may fold the case of a path
  }

  /**
   * @param {TypeSymbol} exported
   * @param {string} path
   * @returns {Names}
   */
  ofExport(exported, path) {
    const isAlias = exported.flags & SymbolFlags.Alias;
    const symbol = isAlias ? this.#checker.getAliasedSymbol(exported) : exported;
    const names = named(path, "");

    if (symbol.flags & SymbolFlags.Type) {
      add(names, this.#ofType(this.#checker.getDeclaredTypeOfSymbol(symbol), path, false));
    }
    // Either side may implement an interface, so only its uses as a parameter or a result tell what is required.
    if (!(symbol.flags & SymbolFlags.Class)) {
      for (const name of names.values()) {
        name.required = false;
      }
    }
    // `export type` hides the constructor and the static members of a class.
    if (this.#checker.getSymbolFlags(exported, true) & SymbolFlags.Value) {
      const value = symbol.flags & SymbolFlags.Type ? `${path}[static]` : path;
      add(names, named(value, value === path ? "" : path));
      add(names, this.#ofType(this.#checker.getTypeOfSymbol(symbol), value, false));
    }
    return names;
  }

  /**
   * @param {Type} type
   * @param {string} path
   * @param {boolean} supplied is set if the program makes the value, and not the package
   * @returns {Names}
   */
  #ofType(type, path, supplied) {
    // A generic method that returns its own class makes a new type at every level.
    const isClass = Boolean((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class);
    const id = isClass && type.isTypeReference() ? type.getTarget().id : type.id;
    if (this.#visiting.has(id)) {
      return new Map();
    }

    this.#visiting.add(id);
    const names = this.#ofNewType(type, path, supplied);
    this.#visiting.delete(id);
    return names;
  }

  /**
   * @param {Type} type
   * @param {string} path
   * @param {boolean} supplied
   * @returns {Names}
   */
  #ofNewType(type, path, supplied) {
    if (type.isUnionType()) {
      return anyOf(type.getTypes().map((member) => this.#ofType(member, path, supplied)));
    }
    if (type.isStringLiteralType()) {
      return named(`${path} = "${type.value}"`, path);
    }
    if (type.isTypeParameter()) {
      const constraint = type.getConstraint();
      return constraint ? this.#ofType(constraint, path, supplied) : new Map();
    }
    if (!type.isObjectType() && !type.isIntersectionType()) {
      return new Map();
    }

    // A program does not implement a class: it passes an instance of the package's.
    const isClass = Boolean((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class);
    const names = this.#ofMembers(type, path, supplied && !isClass);
    const signatures = [SignatureKind.Call, SignatureKind.Construct].flatMap((kind) =>
      this.#checker.getSignaturesOfType(type, kind),
    );
    add(names, anyOf(signatures.map((signature) => this.#ofSignature(signature, path, supplied))));

    // The members of a Promise or an array are not the package's, but those of its content are.
    if (names.size === 0 && type.isTypeReference()) {
      for (const argument of this.#checker.getTypeArguments(type)) {
        add(names, this.#ofType(argument, path, supplied));
      }
    }
    return names;
  }

  /**
   * @param {Type} type
   * @param {string} path
   * @param {boolean} supplied
   * @returns {Names}
   */
  #ofMembers(type, path, supplied) {
    /** @type {Names} */
    const names = new Map();
    const object = path + OBJECT;

    for (const member of this.#checker.getPropertiesOfType(type).filter((member) => this.#isPublic(member))) {
      // The name of a member with a unique symbol ends in a number that differs between compilations.
      const name = `${path}.${member.name.replace(/@\d+$/, "")}`;
      const optional = Boolean(member.flags & SymbolFlags.Optional);
      add(names, named(object, path));
      add(names, named(name, object, supplied && !optional));
      add(names, this.#ofType(this.#checker.getTypeOfSymbol(member), name, supplied));
    }
    return names;
  }

  /**
   * @param {Signature} signature
   * @param {string} path
   * @param {boolean} supplied is set for a callback, whose arguments the package makes
   * @returns {Names}
   */
  #ofSignature(signature, path, supplied) {
    const call = `${path}()`;
    const names = named(call, path);

    for (const [index, parameter] of signature.getParameters().entries()) {
      const name = `${path}(${index + 1})`;
      const declaration = /** @type {ParameterDeclaration} */ (parameter.valueDeclaration?.resolve());
      const optional = Boolean(declaration.dotDotDotToken) || this.#checker.isOptionalParameter(declaration);
      add(names, named(name, call, !supplied && !optional));
      add(names, this.#ofType(this.#checker.getTypeOfSymbol(parameter), name, !supplied));
    }

    // A constructor returns its class, which is listed under its own name.
    if (!signature.isConstruct) {
      add(names, this.#ofType(signature.getReturnType(), call, supplied));
    }
    return names;
  }

  /** @param {TypeSymbol} member */
  #isPublic(member) {
    const handle = member.declarations[0];
    if (!handle?.path.toLowerCase().startsWith(this.#sources) || member.name.includes("#")) {
      return false;
    }

    const declaration = /** @type {PropertyDeclaration} */ (handle.resolve());
    return !(declaration.modifierFlags & ModifierFlags.Private);
  }
}

/**
 * @param {string} path
 * @param {string} parent
 * @returns {Names}
 */
function named(path, parent, required = false) {
  return new Map([[path, { parent, required }]]);
}

/**
 * @param {Names} names
 * @param {Names} more
 */
function add(names, more) {
  for (const [path, name] of more) {
    names.set(path, name);
  }
}

/**
 * Merges the members of a union, or overloads. A name is required only if each alternative that could have it needs it.
 * @param {Names[]} alternatives
 * @returns {Names}
 */
function anyOf(alternatives) {
  /** @type {Names} */
  const names = new Map();
  for (const [path, { parent, required }] of alternatives.flatMap((alternative) => [...alternative])) {
    const others = alternatives.filter((other) => other.has(parent));
    names.set(path, { parent, required: required && others.every((other) => other.get(path)?.required) });
  }
  return names;
}

/**
 * Lists the names of every entry point in a package's `exports`.
 * @param {API} api
 * @param {string} folder
 * @returns {Names}
 */
function namesOfPackage(api, folder) {
  const config = join(folder, "tsconfig.json");
  const project = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config);
  if (!project) {
    throw new Error(`cannot load ${config}`);
  }

  const walker = new Walker(project.checker, join(folder, "src"));
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  /** @type {Names} */
  const names = new Map();
  for (const [entry, { types }] of Object.entries(manifest.exports)) {
    const source = join(folder, types.replace(/^\.\/dist\/(.*)\.d\.ts$/, "src/$1.ts"));
    const module = project.checker.getSymbolOfSourceFile(source);
    if (!module) {
      throw new Error(`${source} is not a module`);
    }

    for (const exported of project.checker.getExportsOfModule(module)) {
      add(names, walker.ofExport(exported, `${join(manifest.name, entry)}: ${exported.name}`));
    }
  }
  return names;
}

/**
 * @param {Names} released
 * @param {Names} current
 * @returns {string[]}
 */
function breakingChanges(released, current) {
  const changes = [];
  for (const [path, { parent }] of released) {
    // The members of a removed name are not reported as well.
    const owner = parent.endsWith(OBJECT) ? parent.slice(0, -OBJECT.length) : parent;
    if (!current.has(path) && !path.endsWith(OBJECT) && (owner === "" || current.has(owner))) {
      changes.push(`${path} was removed`);
    }
  }
  for (const [path, { parent, required }] of current) {
    if (required && released.has(parent) && !released.get(path)?.required) {
      changes.push(`${path} is now required`);
    }
  }
  return changes;
}

const [released, current] = process.argv.slice(2).map((folder) => realpathSync(folder));
if (!released || !current) {
  throw new Error("usage: check-api.js RELEASED CURRENT");
}

const api = new API();
try {
  for (const change of breakingChanges(namesOfPackage(api, released), namesOfPackage(api, current))) {
    console.log(change);
    process.exitCode = 1;
  }
} finally {
  api.close();
}
